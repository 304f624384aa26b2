import { mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

type Fields = Readonly<Partial<Record<"VERSION" | "ARCH" | "MACHINE" | "SIZE", string>>>;

/** Copies a file of this folder with its `@FIELDS@` filled in, and hooks.sh in the place of each line `# @HOOKS@`. */
export function fillTemplate(
  name: string,
  { to, fields = {} }: { readonly to: string; readonly fields?: Fields },
): void {
  const source = join(import.meta.dirname, name);
  const hooks = readFileSync(join(import.meta.dirname, "hooks.sh"), "utf8");
  // In a spec file, `%` begins a macro.
  const quoted = name.endsWith(".spec") ? hooks.replaceAll("%", "%%") : hooks;
  let text = readFileSync(source, "utf8").replaceAll(/^# @HOOKS@\n/gm, () => quoted);
  for (const [field, value] of Object.entries(fields)) text = text.replaceAll(`@${field}@`, value);
  mkdirSync(dirname(to), { recursive: true });
  writeFileSync(to, text, { mode: statSync(source).mode });
}

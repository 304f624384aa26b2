import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Pin } from "./pins/model.ts";
import { formatNotices, noticeIn, noticesOf, readNotices, withCommonLicences } from "./pins/notices.ts";
import type { Program } from "./pins/programs.ts";
import { type BuildOptions, unpackPinned } from "./pins/unpack.ts";

/** Adds a program to the tree at `root`, with its licence and those of the libraries in it. */
export async function addGoProgram(program: Program, options: BuildOptions & { readonly root: string }): Promise<Pin> {
  const { pin, root: unpacked } = await unpackPinned(program, options);
  const [{ name, source }] = pin.packages;
  cpSync(join(unpacked, "usr/bin", program.name), join(options.root, "usr/lib/weft", program.name));
  const notice = noticeIn(unpacked, name);
  if (notice === undefined) throw new Error(`the package ${name} has no copyright file`);
  const libraries = await noticesOf(pin, { archive: options.archive, known: readNotices() });
  const origin = `This is the distribution's build of its source package ${source}, unchanged.
Its notice is followed by those of the Go libraries that it was built with.
The distribution's snapshot archive has the source code of each, under the name and version given here.
`;
  const text = withCommonLicences([origin, notice, formatNotices(libraries)]);
  writeFileSync(join(options.root, `usr/share/doc/weft/copyright.${program.name}`), text);
  return pin;
}

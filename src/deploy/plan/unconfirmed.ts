import { shell } from "../../base/foreign-text.ts";
import type { Finding } from "../compose/model.ts";
import { confirmsLosses } from "../stack/defaults.ts";
import type { Stack } from "../stack/model.ts";
import type { Unmount } from "./unmounts.ts";

/** The unmounts that stop a deployment. @param confirmed the values of `--unmount`. */
export function unconfirmedUnmounts(unmounts: readonly Unmount[], confirmed: readonly string[]): readonly Unmount[] {
  return unmounts.filter(({ service, path, objection }) => objection && !confirmed.includes(`${service}:${path}`));
}

interface Losses {
  readonly variables?: readonly string[];
  readonly hosts?: readonly string[];
  /** The values of `--without`. */
  readonly confirmed: readonly string[];
}

/** The unset variables and vanishing host names that stop a deployment. */
export function unconfirmedLosses(stack: Stack, { variables = [], hosts = [], confirmed }: Losses): readonly Finding[] {
  const losses = [
    ...variables.map((name) => ({
      name,
      kind: "variable",
      text: `it is not set: put it into .env, write \${${name}:-} if it may be empty`,
    })),
    ...hosts.map((name) => ({ name, kind: "host name", text: "it would no longer be served: correct the labels" })),
  ];
  return losses
    .filter(({ name }) => confirmsLosses(stack) && !confirmed.includes(name))
    .map(({ name, kind, text }) => ({
      owner: "the project",
      key: `${kind} ${name}`,
      text: `${text}, or confirm with ${shell`--without ${name}`}`,
    }));
}

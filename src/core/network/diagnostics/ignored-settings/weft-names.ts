import { EngineError } from "../../../../lib/base/errors.ts";
import { findLabel } from "../../../../lib/base/labels/read.ts";
import { findUnknownLabels } from "../../../../lib/base/labels/unknown-names.ts";
import { nearestName } from "../../../../lib/base/nearest-name.ts";
import type { NetworkSpec } from "../../model/model.ts";
import { networkOptions } from "./table.ts";
import { quoted } from "./unknown-options.ts";

const weftOptions = [...networkOptions.keys()].filter((key) => key.startsWith("weft."));

/**
 * Checks the names in a request for a network. Docker accepts any, but one that begins with `weft.` is meant for Weft. Pure.
 * @throws {EngineError} `invalid` for such an option or label that Weft does not have.
 */
export function checkWeftNames({ labels, options }: Pick<NetworkSpec, "labels" | "options">): void {
  const option = Object.keys(options).find((key) => /^weft\./i.test(key) && !weftOptions.includes(key));
  if (option !== undefined) throw new EngineError("invalid", `unknown option ${quoted(option)}: ${adviceFor(option)}`);

  const [label] = findUnknownLabels(labels, "network");
  if (label === undefined) return;
  const reason = weftOptions.includes(label.name)
    ? "it is an option, so set it with --opt or driver_opts"
    : label.reason;
  throw new EngineError("invalid", `unknown label ${label.name}: ${reason}`);
}

function adviceFor(option: string): string {
  const owner = (["network", "service"] as const).find((object) => findLabel(option, object) !== undefined);
  if (owner !== undefined) return `it is a label, so set it on the ${owner} with --label`;

  const meant = nearestName(option, weftOptions);
  return meant === undefined ? `Weft's options are ${weftOptions.join(", ")}` : `did you mean ${meant}?`;
}

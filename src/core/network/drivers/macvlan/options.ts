// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../../lib/base/errors.ts";
import type { MacvlanLink } from "../../../kernel/mod.ts";
import type { NetworkSpec } from "../../model/model.ts";
import { parseLinkMtu, parseParent } from "../parent/parent.ts";

/** Driver options of a macvlan network, parsed (reference: network-data-plane 10.2). */
interface MacvlanOptions {
  readonly parent: string | undefined;
  readonly mode: MacvlanLink["mode"];
  readonly mtuBytes: number | undefined;
}

const modes: readonly MacvlanLink["mode"][] = ["bridge", "private", "vepa", "passthru"];

/**
 * Parses the options. Other keys are kept in the spec and ignored, as the reference engine does. @throws {EngineError}
 * `invalid`.
 */
export function parseMacvlanOptions(options: NetworkSpec["options"]): MacvlanOptions {
  // Ignoring this option would create a macvlan for somebody who wants an ipvlan: the ipvlan driver's option was once
  // spelled this way.
  if (options["ipvlan_mode"] !== undefined) {
    const text = `option ipvlan_mode=${options["ipvlan_mode"]} is not supported by the macvlan driver: use -d ipvlan -o ipvlan_mode=${options["ipvlan_mode"]}`;
    throw new EngineError("invalid", text);
  }
  const requested = options["macvlan_mode"] ?? "";
  const mode = requested === "" ? "bridge" : modes.find((one) => one === requested);
  if (mode === undefined) {
    const text = `requested macvlan mode '${requested}' is not valid, 'bridge' mode is the macvlan driver default`;
    throw new EngineError("invalid", text);
  }
  return { parent: parseParent("macvlan", options), mode, mtuBytes: parseLinkMtu(options) };
}

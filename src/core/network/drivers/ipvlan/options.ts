// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../../lib/base/errors.ts";
import type { IpvlanLink } from "../../../kernel/mod.ts";
import type { NetworkSpec } from "../../model/model.ts";
import { parseLinkMtu, parseParent } from "../parent/parent.ts";

/** Driver options of an ipvlan network, parsed (reference: network-data-plane 10.3). */
interface IpvlanOptions {
  readonly parent: string | undefined;
  readonly mode: IpvlanLink["mode"];
  readonly flag: IpvlanLink["flag"];
  readonly mtuBytes: number | undefined;
}

const modes: readonly IpvlanLink["mode"][] = ["l2", "l3", "l3s"];
const flags: readonly IpvlanLink["flag"][] = ["bridge", "private", "vepa"];

/** Parses the options. Other keys are ignored and stay in the spec, as with Docker. @throws {EngineError} `invalid`. */
export function parseIpvlanOptions(options: NetworkSpec["options"]): IpvlanOptions {
  if (options["macvlan_mode"] !== undefined) {
    const text = `option macvlan_mode=${options["macvlan_mode"]} is not supported by the ipvlan driver: use -d macvlan, or -o ipvlan_mode with l2, l3 or l3s`;
    throw new EngineError("invalid", text);
  }
  const requested = { mode: options["ipvlan_mode"] ?? "", flag: options["ipvlan_flag"] ?? "" };
  const mode = requested.mode === "" ? "l2" : modes.find((one) => one === requested.mode);
  if (mode === undefined) {
    const text = `requested ipvlan mode '${requested.mode}' is not valid, 'l2' mode is the ipvlan driver default`;
    throw new EngineError("invalid", text);
  }
  const flag = requested.flag === "" ? "bridge" : flags.find((one) => one === requested.flag);
  if (flag === undefined) {
    const text = `requested ipvlan flag '${requested.flag}' is not valid, 'bridge' is the ipvlan driver default`;
    throw new EngineError("invalid", text);
  }
  return { parent: parseParent("ipvlan", options), mode, flag, mtuBytes: parseLinkMtu(options) };
}

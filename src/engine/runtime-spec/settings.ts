// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { create, toBinary } from "@bufbuild/protobuf";
import { EngineError } from "../../base/errors.ts";
import { OptionsSchema } from "../../wire/gen/github.com/containerd/containerd/runtime/v2/runc/options/oci_pb.ts";
import type { SeccompProfile } from "../seccomp/profile.ts";

/** The daemon's settings for all containers. */
export interface RuntimeSettings {
  readonly cgroupDriver: "cgroupfs" | "systemd";
  /** undefined: weftd's own cgroup, or `system.slice` with systemd. */
  readonly cgroupParent: string | undefined;
  /**
   * Whether a container may have a parent cgroup that is not a slice, although systemd manages the other containers'
   * cgroups. True if systemd was not chosen explicitly.
   */
  readonly takesAnyParent: boolean;
  /** Directories with vendors' device descriptions. */
  readonly cdiDirectories: readonly string[];
  readonly initPath: string | undefined;
  /** undefined: the built-in profile. */
  readonly seccompProfile: SeccompProfile | "unconfined" | undefined;
  /** Resolves with the name of the default profile when it is loaded; undefined without AppArmor. */
  readonly apparmorProfile: () => Promise<string | undefined>;
  /** The paths of programs that work like runc, by the names that containers use. Read at every start. */
  readonly runtimes: () => Readonly<Record<string, string>>;
  /** The path of crun, if it runs the containers that name no runtime; undefined: runc does. */
  readonly crun: () => string | undefined;
  /** How long a container without a setting of its own may take to stop. */
  readonly stopTimeoutSeconds: () => number;
}

/** The cgroup driver for a container with this parent; empty: the daemon's. Pure. */
export function cgroupDriverFor(
  { cgroupDriver, takesAnyParent }: Pick<RuntimeSettings, "cgroupDriver" | "takesAnyParent">,
  ownParent: string,
): "cgroupfs" | "systemd" {
  return takesAnyParent && ownParent !== "" && !isSlice(ownParent) ? "cgroupfs" : cgroupDriver;
}

export function isSlice(cgroupParent: string): boolean {
  return /^.+\.slice$/.test(cgroupParent) && !cgroupParent.includes("/");
}

/** containerd's shim for runc, which is also a runtime's name. */
export const runcShim = "io.containerd.runc.v2";
const optionsTypeUrl = "containerd.runc.v1.Options";

/** Whether this name always means runc. No other program can have it. */
export function isStockRuntime(name: string): boolean {
  return name === "runc" || name === runcShim;
}

/**
 * Whether a name can be that of a containerd shim, such as `io.containerd.kata.v2`. compat: paths and names without a
 * dot are none.
 */
export function isShimName(name: string): boolean {
  return /^[^./][^/]*\.[^/]*$/.test(name);
}

/** Whether this shim of containerd runs containers by runc, or by a program that works like it. */
export function isRuncShim(name: string): boolean {
  return /^io\.containerd\.runc\.v\d+$/.test(name);
}

/**
 * The ways in which containerd can run a container, in the order to try. `name` is the requested runtime; undefined:
 * the daemon's choice. Only runc's own shims get options.
 * @throws {EngineError} `invalid` if the daemon no longer has that runtime.
 */
export function runtimesOf(
  { cgroupDriver, runtimes, crun }: Pick<RuntimeSettings, "cgroupDriver" | "runtimes" | "crun">,
  name: string | undefined,
): readonly Runtime[] {
  const configured = Object.entries(runtimes()).find(([known]) => known === name)?.[1];
  const shim = configured === undefined && name !== undefined && isShimName(name) ? name : runcShim;
  if (!isRuncShim(shim)) return [{ name: shim }];
  const program = name === undefined || shim === name ? "" : configured;
  if (program === undefined) throw new EngineError("invalid", `unknown or invalid runtime name: ${name}`);
  const quick = name === undefined ? crun() : undefined;
  return (quick === undefined ? [program] : [quick, program]).map((binaryName) => {
    if (cgroupDriver === "cgroupfs" && binaryName === "") return { name: shim };
    const options = create(OptionsSchema, { systemdCgroup: cgroupDriver === "systemd", binaryName });
    return { name: shim, options: { typeUrl: optionsTypeUrl, value: toBinary(OptionsSchema, options) } };
  });
}

/** A runtime in the form that containerd expects. */
export interface Runtime {
  readonly name: string;
  readonly options?: { readonly typeUrl: string; readonly value: Uint8Array<ArrayBuffer> };
}

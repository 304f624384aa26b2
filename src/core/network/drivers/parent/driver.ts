// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.
import { EngineError } from "../../../../lib/base/errors.ts";
import {
  type IpvlanLink,
  isBusy,
  isNotFound,
  type Kernel,
  KernelError,
  type KernelObject,
  type MacvlanLink,
} from "../../../kernel/mod.ts";
import type { Endpoint, Network, NetworkSpec } from "../../model/model.ts";
import { interfaceObjects } from "../bridge/desired.ts";
import type { Driver } from "../driver.ts";
import { hasRouter } from "./attachment.ts";
import { checkConnectHost } from "./host-link.ts";
import type { HostLinks } from "./host-links.ts";
import { dummyName, type ParentDriverName, parseSubInterface } from "./parent.ts";

/** The parts in which macvlan and ipvlan differ. */
interface ParentDriverKind {
  readonly name: ParentDriverName;
  /** @throws {EngineError} `invalid`. */
  parse(options: NetworkSpec["options"]): {
    readonly parent: string | undefined;
    readonly mtuBytes: number | undefined;
  };
  /** Why a network cannot share a parent with another one; undefined if it can. */
  conflict(options: NetworkSpec["options"], other: Network): string | undefined;
  /** The container's interface. */
  link(network: Network, endpoint: Endpoint, parent: string): MacvlanLink | IpvlanLink;
}

/**
 * The device below a network. `objects` has the device if it was created for the network; it is then removed with its
 * last network.
 */
interface Standing {
  readonly parent: string;
  readonly objects: readonly KernelObject[];
}

export interface ParentDriverDeps {
  readonly kernel: Kernel;
  readonly hostLinks: Pick<HostLinks, "open" | "close" | "add" | "remove">;
}

/** The driver for networks whose containers are directly on the network of a host's interface. */
export function parentDriver(kind: ParentDriverKind, { kernel, hostLinks }: ParentDriverDeps): Driver {
  const standings = new Map<string, Standing>();
  const stand = async (network: Network, signal: AbortSignal): Promise<Standing> => {
    const standing = standings.get(network.id) ?? standingOf(kind, network, kernel);
    try {
      await kernel.reconcile(`network/${network.id}`, standing.objects, signal);
    } catch (error) {
      throw parentRefusal(error, standing.parent);
    }
    standings.set(network.id, standing);
    await hostLinks.open(network, standing.parent);
    return standing;
  };
  return {
    name: kind.name,
    addresses: true,
    check: (spec, existing) => check(kind, spec, existing),
    checkPools: checkConnectHost,
    hasGateway: (spec) => hasRouter({ spec }),
    async ensureNetwork(network, signal) {
      await stand(network, signal);
    },
    async removeNetwork(network, signal) {
      await hostLinks.close(network.id);
      await kernel.reconcile(`network/${network.id}`, [], signal);
      standings.delete(network.id);
    },
    async join(network, endpoint, path, signal) {
      const { parent } = standings.get(network.id) ?? (await standLate(kind, network, () => stand(network, signal)));
      const ns = { path };
      const link = kind.link(network, endpoint, parent);
      const objects: KernelObject[] = [{ kind: "link", ns, link }, ...interfaceObjects(endpoint, ns)];
      try {
        await kernel.reconcile(`endpoint/${endpoint.id}`, objects, signal);
      } catch (error) {
        throw portRefusal(error, link, kernel);
      }
      await hostLinks.add(endpoint);
    },
    async leave(_network, endpoint, signal) {
      await hostLinks.remove(endpoint);
      await kernel.reconcile(`endpoint/${endpoint.id}`, [], signal);
    },
  };
}

function check(kind: ParentDriverKind, spec: NetworkSpec, existing: readonly Network[]): void {
  const { parent } = kind.parse(spec.options);
  if (parent === undefined) return;
  for (const other of existing) {
    if (other.spec.driver !== kind.name || other.scope !== "local" || other.spec.configOnly) continue;
    if (kind.parse(other.spec.options).parent !== parent) continue;
    const text = kind.conflict(spec.options, other);
    if (text !== undefined) throw new EngineError("forbidden", text);
  }
}

/**
 * Finds or plans the device below a network. A sub-interface that Weft has not created is used as it is. @throws
 * {EngineError} in Docker's words.
 */
function standingOf(kind: ParentDriverKind, network: Network, kernel: Pick<Kernel, "links">): Standing {
  const { parent, mtuBytes } = kind.parse(network.spec.options);
  if (parent === undefined) {
    const name = dummyName(kind.name, network.id);
    const link = { type: "dummy", name, mtuBytes: mtuBytes ?? 1500 } as const;
    return { parent: name, objects: [{ kind: "link", ns: "host", link }] };
  }
  const links = kernel.links("host");
  const device = links.find((link) => link.name === parent);
  const isMade = device?.type === "vlan" && device.isOurs;
  if (device !== undefined && !isMade) return { parent, objects: [] };
  const { master, vlanId } = parseSubInterface(parent);
  if (!links.some((link) => link.name === master)) {
    const text = `failed to find master interface ${master} on the Docker host: Link not found`;
    throw new EngineError("not-found", text);
  }
  const link = { type: "vlan", name: parent, parent: master, vlanId } as const;
  return { parent, objects: [{ kind: "link", ns: "host", link }] };
}

/** Looks for the parent again, which may have appeared since the network was created. */
async function standLate(kind: ParentDriverKind, network: Network, stand: () => Promise<Standing>): Promise<Standing> {
  try {
    return await stand();
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    const { parent } = kind.parse(network.spec.options);
    const text = `the requested parent interface ${parent} was not found on the Docker host`;
    throw new EngineError("not-found", text, { cause: error });
  }
}

/** Explains the kernel's refusal to the user who creates the network. */
function parentRefusal(error: unknown, parent: string): unknown {
  if (!isUnsupported(error)) return error;
  const text = `failed to create the parent interface ${parent}: this kernel has no ${parent.includes(".") ? "802.1Q sub-interfaces (module 8021q)" : "dummy interfaces (module dummy)"}`;
  return new EngineError("unsupported", text, { cause: error });
}

function portRefusal(error: unknown, link: MacvlanLink | IpvlanLink, kernel: Pick<Kernel, "links">): unknown {
  if (!(error instanceof KernelError)) return error;
  const refusal = (code: ConstructorParameters<typeof EngineError>[0], text: string) =>
    new EngineError(code, text, { cause: error });
  // compat: texts up to their explanations
  const failed = `failed to create the ${link.type} port`;
  if (isNotFound(error) && !kernel.links("host").some(({ name }) => name === link.parent)) {
    return refusal("not-found", `the requested parent interface ${link.parent} was not found on the Docker host`);
  }
  if (isUnsupported(error))
    return refusal("unsupported", `${failed}: this kernel has no ${link.type} (module ${link.type})`);
  if (isBusy(error)) {
    return refusal("internal", `${failed}: device or resource busy: ${link.parent} has links of another kind on it`);
  }
  if (link.type === "macvlan" && link.mode === "passthru" && error.errno === einval) {
    return refusal(
      "forbidden",
      `${failed}: invalid argument: in mode passthru only one container can use ${link.parent}`,
    );
  }
  return error;
}

const einval = 22;
const eopnotsupp = 95;

function isUnsupported(error: unknown): boolean {
  return error instanceof KernelError && error.errno === eopnotsupp;
}

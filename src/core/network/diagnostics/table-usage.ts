import { setImmediate as nextTurn } from "node:timers/promises";
import { type ConntrackUsage, type Kernel, KernelError, type Netns } from "../../kernel/mod.ts";
import { overlayNamespace } from "../drivers/overlay/desired.ts";
import { meshTableName } from "../ingress/sandbox-table.ts";
import { overflowCounter } from "../ingress/task-callers.ts";
import { type Endpoint, meshPortsOf, type Sandbox } from "../model/model.ts";
import type { Catalogue } from "../networks/catalogue/catalogue.ts";

/** The use of one namespace's tables of a fixed size. */
export interface TableUsage extends ConntrackUsage {
  /** Whose namespace it is, in words for users. */
  readonly owner: string;
  /** The packets from clients of the mesh that did not fit into the task's table of callers. */
  readonly unansweredPackets: number;
}

interface TableUsageDeps {
  readonly kernel: Pick<Kernel, "conntrackUsage" | "nftCounters">;
  readonly catalogue: Catalogue;
  readonly netnsDirectory: string;
  readonly sandbox: (id: string) => Pick<Sandbox, "netnsPath"> | undefined;
}

interface Namespace {
  readonly ns: Netns;
  readonly owner: string;
  readonly hasCallers?: boolean;
}

/** Reads the host, the overlays and the containers on them. Other containers' connections are tracked by the host. */
export async function readTableUsage(deps: TableUsageDeps): Promise<readonly TableUsage[]> {
  const found: TableUsage[] = [];
  for (const { ns, owner, hasCallers } of namespacesOf(deps)) {
    try {
      const usage = deps.kernel.conntrackUsage(ns);
      if (usage === undefined) continue;
      found.push({ ...usage, owner, unansweredPackets: hasCallers ? await countUnanswered(deps, ns) : 0 });
    } catch (error) {
      // The namespace may have gone in the meantime.
      if (!(error instanceof KernelError)) throw error;
    }
    await nextTurn();
  }
  return found;
}

function namespacesOf({ catalogue, netnsDirectory, sandbox }: TableUsageDeps): readonly Namespace[] {
  const overlays = catalogue.networks().filter(({ spec }) => spec.driver === "overlay");
  const bySandbox = Map.groupBy(
    overlays.flatMap(({ id }) => catalogue.endpointsOn(id)),
    ({ sandboxId }) => sandboxId,
  );
  return [
    { ns: "host", owner: "the host" },
    ...overlays.map((network) => ({
      ns: overlayNamespace(network, netnsDirectory),
      owner: `network ${network.spec.name}`,
    })),
    ...[...bySandbox].flatMap(([id, endpoints]) => {
      const path = sandbox(id)?.netnsPath;
      if (path === undefined) return [];
      return {
        ns: { path },
        owner: `container ${endpoints[0]?.containerName}`,
        hasCallers: endpoints.some(publishesDatagrams),
      };
    }),
  ];
}

function publishesDatagrams({ request }: Endpoint): boolean {
  return meshPortsOf(request.task).some(({ protocol }) => protocol !== "tcp");
}

async function countUnanswered({ kernel }: TableUsageDeps, ns: Netns): Promise<number> {
  let packets = 0n;
  for (const family of ["ip", "ip6"] as const) {
    const counters = await kernel.nftCounters(ns, { family, name: meshTableName }, "named");
    packets += counters.get(overflowCounter)?.packets ?? 0n;
  }
  return Number(packets);
}

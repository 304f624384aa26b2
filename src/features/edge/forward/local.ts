import { once } from "node:events";
import { Socket } from "node:net";
import type { ContainerList, ContainerRecord } from "../../../core/engine/mod.ts";
import type { Kernel, Netns } from "../../../core/kernel/mod.ts";
import type { ContainerNetworks } from "../../../core/network/mod.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import { EngineError, messageOf } from "../../../lib/base/errors.ts";
import { isIdOf } from "../../../lib/base/ids.ts";
import { familyOf, type IpAddress, isUnspecified, parseIp } from "../../../lib/base/ip.ts";
import { readSockets } from "../../../lib/base/socket-table.ts";

export interface LocalDeps {
  readonly containers: Pick<ContainerList, "list" | "find">;
  readonly networks: Pick<ContainerNetworks, "sandbox">;
  readonly kernel: Pick<Kernel, "openUnbound">;
  readonly clock: Clock;
}

const connectTimeoutMs = 3000;
const loopback = { 4: parseIp("127.0.0.1"), 6: parseIp("::1") } as const;
const resolverAddress = "127.0.0.11";

/** Finds a container by name or id, or a task's by `web` or `web.1`. Running containers come first. Pure. */
export function findContainer(records: readonly ContainerRecord[], term: string): ContainerRecord | undefined {
  const tasks = records.filter(({ name, spec }) => spec.task !== undefined && name.startsWith(`${term}.`));
  return (
    records.find(({ id, name }) => name === term || isIdOf(id, term)) ??
    tasks.find(({ state }) => state.kind === "running")
  );
}

/**
 * Connects to a TCP port from inside a container's network namespace, so the program may listen on any address there.
 * @throws {EngineError} that says where the container listens instead.
 */
export async function connectInside(
  deps: LocalDeps,
  target: { readonly container: string; readonly port: number },
  signal: AbortSignal,
): Promise<Socket> {
  const { port } = target;
  const { name, state, sandboxId, sandboxOwner } = deps.containers.find(target.container);
  const owned = sandboxOwner === undefined ? sandboxId : deps.containers.find(sandboxOwner).sandboxId;
  const sandbox = owned === undefined ? undefined : deps.networks.sandbox(owned);
  if (state.kind !== "running" || sandbox === undefined) throw notRunning(name);
  const ns = sandbox.netnsPath === `/proc/${process.pid}/ns/net` ? "host" : { path: sandbox.netnsPath };
  // The table of sockets is only read if the usual address fails, because it has a line for each connection.
  const usual = await connect(deps, { ns, address: loopback[4], port }, signal).catch(() => undefined);
  if (usual !== undefined) return usual;
  const listeners = (await readSockets("tcp", state.pid))
    .flatMap(({ isWaiting, local }) => (isWaiting ? [local] : []))
    .filter(({ address }) => address !== resolverAddress);
  const bound = listeners.find((listener) => listener.port === port)?.address;
  if (bound === undefined) {
    const ports = [...new Set(listeners.map((listener) => listener.port))].sort((a, b) => a - b);
    const others = ports.length === 0 ? "no TCP port" : ports.slice(0, 20).join(", ");
    throw new EngineError("conflict", `nothing listens on port ${port} in container ${name}: it listens on ${others}`);
  }
  const address = isUnspecified(bound) ? loopback[familyOf(bound)] : bound;
  return await connect(deps, { ns, address, port }, signal).catch((cause: unknown) => {
    const text = `container ${name} listens on port ${port}, but does not accept the connection: ${messageOf(cause)}`;
    throw new EngineError("conflict", text, { cause });
  });
}

export function notRunning(name: string): EngineError {
  return new EngineError("conflict", `container ${name} is not running`);
}

async function connect(
  { kernel, clock }: LocalDeps,
  { ns, address, port }: { readonly ns: Netns; readonly address: IpAddress; readonly port: number },
  signal: AbortSignal,
): Promise<Socket> {
  const socket = new Socket({ fd: kernel.openUnbound(ns, `tcp${familyOf(address)}`), allowHalfOpen: true });
  socket.on("error", () => {});
  try {
    socket.connect(port, address);
    await once(socket, "connect", { signal: AbortSignal.any([signal, clock.timeout(connectTimeoutMs)]) });
    // Without probes, a connection into a namespace that was removed would stay open.
    return socket.setNoDelay(true).setKeepAlive(true, 1000);
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

// Connects to a service's published ports at every host. Only a connection from another host passes a firewall's
// forward chain, as a visitor's does, so each host is called by itself and by another.
import { mapLimited } from "../../../lib/base/async.ts";
import type { SocketAddress } from "../../../lib/base/socket-table.ts";
import { type FindOptions, hostOf } from "../path/find.ts";
import { type Connection, connectionsSchema } from "../path/responses.ts";

export interface PortHost {
  readonly id: string;
  readonly name: string;
  readonly address: SocketAddress["address"];
  /** The published TCP ports that it should serve. */
  readonly ports: readonly number[];
}

/** The connections of one caller to one port. */
export interface Visit {
  readonly caller: string;
  readonly tried: number;
  readonly opened: number;
}

export interface PortResult {
  readonly host: PortHost;
  readonly port: number;
  /** Undefined if the host takes no such call. */
  readonly fromItself: Visit | undefined;
  /** Undefined if there is no other host that could call. */
  readonly fromOther: Visit | undefined;
}

const callsAtOnce = 32;

/** @param reachEachOther false if the hosts cannot call each other's published ports. */
export async function visitPorts(
  { hosts, reachEachOther }: { readonly hosts: readonly PortHost[]; readonly reachEachOther: boolean },
  options: FindOptions,
  signal: AbortSignal,
): Promise<readonly PortResult[]> {
  const connect = async (caller: PortHost, host: PortHost, isThorough: boolean) => {
    const targets = host.ports.map((port) => ({ address: host.address, port }));
    try {
      const response = await hostOf(caller.id, options).connect({ targets, isThorough }, signal);
      return connectionsSchema.parse(response).connections.map((connection) => visitOf(caller, connection));
    } catch {
      // The result says that this host was not tested.
      signal.throwIfAborted();
      return undefined;
    }
  };

  /** A failure is tried again thoroughly, by another caller if there is one, because the first may be at fault. */
  const visit = async (host: PortHost, callers: readonly PortHost[]) => {
    const [first, second = first] = callers;
    if (first === undefined || second === undefined) return undefined;
    const quick = await connect(first, host, false);
    if (quick === undefined || quick.every(({ opened }) => opened > 0)) return quick;
    return await connect(second, host, true);
  };

  const own = await mapLimited(hosts, callsAtOnce, (host) => visit(host, [host]));
  const callers = reachEachOther ? hosts.filter((_, at) => own[at] !== undefined) : [];

  const results = await mapLimited([...hosts.entries()], callsAtOnce, async ([at, host]) => {
    const others = callers.filter((caller) => caller !== host);
    const start = at % Math.max(1, others.length);
    const inTurn = [...others.slice(start), ...others.slice(0, start)];
    const visits = host.ports.length === 0 ? undefined : await visit(host, inTurn);
    return host.ports.map((port, index) => ({ host, port, fromItself: own[at]?.[index], fromOther: visits?.[index] }));
  });
  return results.flat();
}

function visitOf(caller: PortHost, { count }: Connection): Visit {
  return { caller: caller.name, tried: count?.tried ?? 0, opened: count?.opened ?? 0 };
}

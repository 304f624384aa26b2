import { aborted } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { EngineError, messageOf } from "../../base/errors.ts";
import type { Log } from "../../base/log.ts";
import { proxyServiceName } from "../../http-routing/mod.ts";
import { addressProgramKind, type Swarm } from "../../swarm/mod.ts";
import { EdgeCalls } from "../../wire/gen/node_edge_pb.ts";
import { NodeRole, NodeStatus_State } from "../../wire/gen/swarm_types_pb.ts";
import { hostnameOf } from "../hostname.ts";
import { runProgram } from "../operator-program.ts";
import { addressesForDns, type ProxyNode, ProxyNodes } from "./observe.ts";
import { publishChanges } from "./publish.ts";

interface ProxyAddressesDeps {
  readonly swarm: Pick<Swarm, "control" | "nodes" | "nodeClient" | "resources">;
  readonly hostname: string;
  readonly clock: Clock;
  readonly log: Log;
}

/** Gives the public addresses of the working HTTP proxies to a program of the operator, which puts them into DNS. */
export class ProxyAddresses {
  readonly #deps: ProxyAddressesDeps;
  readonly #nodes: ProxyNodes;

  constructor(deps: ProxyAddressesDeps) {
    this.#deps = deps;
    this.#nodes = new ProxyNodes(deps.swarm);
  }

  async status(signal: AbortSignal): Promise<{ readonly program: string; readonly nodes: readonly ProxyNode[] }> {
    return { program: await this.#program(), nodes: await this.#nodes.list(signal) };
  }

  /** Stores the program once it has succeeded here. An empty one removes it. */
  async setProgram(program: string, signal: AbortSignal): Promise<void> {
    const control = this.#deps.swarm.control();
    if (program === "") {
      if ((await this.#program()) !== "") await control.removeResource(addressProgramKind.name, proxyServiceName(""));
      return;
    }
    if (!addressProgramKind.schema.safeParse({ program }).success) {
      throw new EngineError("invalid", `cannot use the program ${JSON.stringify(program)}: expected an absolute path`);
    }
    await this.#checkManagers(program, signal);
    const addresses = await this.#addresses(signal);
    if (addresses.length === 0) throw new EngineError("conflict", "no HTTP proxy runs: see weft http status");
    await this.#publish(program, addresses, signal);
    await control.putResource(addressProgramKind.name, proxyServiceName(""), JSON.stringify({ program }));
  }

  /** The leader's job. A former leader may have been interrupted, so each one publishes at its start. */
  async run(signal: AbortSignal): Promise<void> {
    const { swarm, clock } = this.#deps;
    while (!signal.aborted) {
      const changed = new AbortController();
      using _ = swarm.resources.changes.listen((kinds) => {
        if (kinds.has(addressProgramKind.name)) changed.abort();
      });
      const until = AbortSignal.any([signal, changed.signal]);
      const program = await this.#program();
      const observe = () => this.#addresses(until);
      const publish = (addresses: readonly string[]) => this.#publish(program, addresses, until);
      try {
        await (program === "" ? aborted(until) : publishChanges({ observe, publish, clock }, until));
      } catch (error) {
        if (!until.aborted) throw error;
      }
    }
  }

  async #program(): Promise<string> {
    const [stored] = await this.#deps.swarm.control().resources(addressProgramKind);
    return stored?.value.program ?? "";
  }

  async #addresses(signal: AbortSignal): Promise<readonly string[]> {
    return addressesForDns(await this.#nodes.list(signal));
  }

  async #publish(program: string, addresses: readonly string[], signal: AbortSignal): Promise<void> {
    const problem = await runProgram([program, ...addresses], this.#deps.hostname, signal);
    if (problem !== undefined) throw new EngineError("conflict", problem);
    this.#deps.log.info("published the addresses of the HTTP proxies", { program, addresses });
  }

  /** Any of them may lead when the program is needed. */
  async #checkManagers(path: string, signal: AbortSignal): Promise<void> {
    const { swarm } = this.#deps;
    for (const node of await swarm.nodes()) {
      if (node.role !== NodeRole.MANAGER || node.status?.state === NodeStatus_State.DOWN) continue;
      try {
        await swarm.nodeClient(EdgeCalls, node.id).checkProgram({ path }, signal);
      } catch (cause) {
        const text = `every manager needs ${path}, but ${hostnameOf(node)} cannot run it: ${messageOf(cause)}`;
        throw new EngineError("conflict", text, { cause });
      }
    }
  }
}

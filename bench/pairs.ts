// Starts a client and a server as tasks of a swarm, so that their traffic takes one path.
import { docker, type Engine } from "./engines.ts";
import { type Ends, inNamespace, portRange, startTask } from "./traffic.ts";

export interface Variant {
  readonly isDirect?: boolean;
  readonly isEncrypted?: boolean;
  readonly hasPolicy?: boolean;
  readonly via?: "virtual IP" | "mesh";
}

/** The server is on the second host, and the mesh is entered at the first. Disposal removes the services, which frees their published ports. */
export async function startPair(engine: Engine, index: number, variant: Variant): Promise<Ends & AsyncDisposable> {
  const { isDirect, isEncrypted, hasPolicy, via } = variant;
  const [network, server, client] = [`net${index}`, `s${index}`, `c${index}`];

  const options: string[] = [];
  if (isDirect) options.push("--opt=weft.direct=true");
  if (isEncrypted) options.push("--opt=encrypted");
  await docker(engine, 0, "network", "create", "-d", "overlay", ...options, network);
  const removing = (...services: string[]) => ({
    [Symbol.asyncDispose]: async () => void (await docker(engine, 0, "service", "rm", ...services)),
  });

  if (via === "mesh") {
    const flags = [`--publish=${portRange}:${portRange}`];
    const serving = await startTask(engine, { name: server, host: 1, network, flags });
    const address = engine.hosts[0]?.address ?? "";
    return { client: inNamespace(engine.switchNamespace), server: serving.inside, address, ...removing(server) };
  }

  const rule = (side: string, peer: string) => (hasPolicy ? [`--label=weft.allow.${side}=${peer}:${portRange}`] : []);
  const serving = await startTask(engine, { name: server, host: 1, network, flags: rule("from", client) });
  const calling = await startTask(engine, { name: client, host: 0, network, flags: rule("to", server) });
  const address = via === "virtual IP" ? await virtualIpOf(engine, server) : serving.address;
  return { client: calling.inside, server: serving.inside, address, ...removing(server, client) };
}

async function virtualIpOf(engine: Engine, service: string): Promise<string> {
  const cidr = await docker(engine, 0, "service", "inspect", "-f", "{{(index .Endpoint.VirtualIPs 0).Addr}}", service);
  return cidr.replace(/\/.*/, "");
}

import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { weft } from "../support/doctor.ts";
import { type Hosts, request, runIn } from "./hosts.ts";
import type { Layout } from "./layout.ts";
import { outsideNamespace } from "./outside.ts";

export interface ConnectedPeer extends AsyncDisposable {
  readonly resolver: string;
}

/** Adds a peer whose gateway is the worker, and brings its file up in the outside namespace. */
export async function connectPeer(hosts: Hosts, { names }: Layout): Promise<ConnectedPeer> {
  const { manager, worker } = hosts;
  await using stack = new AsyncDisposableStack();
  const { Name: via } = await request<{ readonly Name: string }>(worker, "/info");
  const add = [...weft, "peer", "add", names.peer, "--network", names.network, "--via", via];
  const file = await runIn(outsideNamespace(hosts), "env", `DOCKER_HOST=unix://${manager.socket}`, ...add);
  stack.defer(() => request(manager, "/weft/peers/remove", { name: names.peer }));
  const directory = stack.adopt(await mkdtemp(`${tmpdir()}/weft-peer-`), (path) => rm(path, { recursive: true }));
  const path = `${directory}/${hosts.name}pc.conf`;
  // With this line, wg-quick would change this machine's name servers.
  const dnsLine = /^DNS = ([\d.]+).*$/m;
  await writeFile(path, `${file.replace(dnsLine, "")}\n`, { mode: 0o600 });
  // wireguard-go outlives wg-quick, and must not keep its output open.
  const script = 'wg-quick "$0" "$1" </dev/null >"$1.log" 2>&1 || { cat "$1.log"; exit 1; }';
  const wgQuick = async (verb: string) => void (await runIn(outsideNamespace(hosts), "sh", "-c", script, verb, path));
  await wgQuick("up");
  stack.defer(() => wgQuick("down"));
  return Object.assign(stack.move(), { resolver: dnsLine.exec(file)?.[1] ?? "" });
}

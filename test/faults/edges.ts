// The edges of the swarm's network under faults: a floating address, a service whose connections must leave from it,
// and a laptop with WireGuard.
import { holdersOf, lan, type MirrorServer, openMirror, pageAt, taskNamespace, weftOk } from "../support/edge.ts";
import { eventually, type TestLab } from "../support/lab.ts";
import { type Laptop, openLaptop } from "../support/laptop.ts";
import { street } from "./visitors.ts";

const address = "10.30.10.50";
const mirrorUrl = "http://10.30.10.1:8000/";

export interface Edges extends AsyncDisposable {
  /** Tries each of them once. @returns a line for each promise that is not held. */
  broken(): Promise<readonly string[]>;
}

/** Call it after `openSites`. */
export async function openEdges(lab: TestLab): Promise<Edges> {
  await using stack = new AsyncDisposableStack();
  const mirror = stack.use(await openMirror(lan(lab)));
  const laptop = stack.use(await openLaptop(lab));
  await weftOk(lab, "address", "add", address);
  await laptop.connect(await weftOk(lab, "peer", "add", "laptop", "--network", street));
  await lab.ok(1, "service", "update", "-d", "--label-add", "weft.affinity=node", "beta");
  const options = ["-d", "--no-resolve-image", "--init", "--mode", "global", "--network", street];
  const send = `while :; do curl -s -m 1 -o /dev/null ${mirrorUrl}; sleep 0.5; done`;
  await lab.ok(
    1,
    "service",
    "create",
    "--name",
    "sender",
    ...options,
    "--label",
    `weft.egress=${address}`,
    "toolbox",
    "sh",
    "-c",
    send,
  );
  // Senders that send nothing would pass the check of their addresses.
  await eventually("the senders reach the mirror", async () => mirror.clients.length >= lab.hosts.length);
  const owned = stack.move();
  return { broken: () => findBroken(lab, { mirror, laptop }), [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

async function findBroken(
  lab: TestLab,
  { mirror, laptop }: { readonly mirror: MirrorServer; readonly laptop: Laptop },
): Promise<readonly string[]> {
  const holders = await holdersOf(lab, address);
  const senders = lab.hosts.map(async ({ number, hostname }) => {
    const source = await pageAt(await taskNamespace(lab, number, "sender"), mirrorUrl);
    return source === address ? [] : `the sender on ${hostname} does not leave from ${address}`;
  });
  return [
    ...(holders.length === 1 ? [] : [`${address} is held by the hosts [${holders.join()}]`]),
    ...((await pageAt(lan(lab), `http://${address}:8081/`)) === "alpha" ? [] : [`${address} does not answer`]),
    ...((await laptop.get(`http://beta.${street}.weft/`)) === "beta" ? [] : ["the laptop does not reach beta"]),
    ...(await Promise.all(senders)).flat(),
    ...[...new Set(mirror.clients)].flatMap((source) => (source === address ? [] : `a sender has left from ${source}`)),
  ];
}

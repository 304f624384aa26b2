import { startDetached } from "../host/mod.ts";
import type { Lab } from "./model.ts";
import { namespacePath } from "./model.ts";
import { gatewayOf } from "./subnets.ts";

/** Answers every query with the query itself, marked as an answer (RFC 1035 4.1.1): there is no such name. */
const program = `
  const server = require("node:dgram").createSocket("udp4");
  server.on("message", (query, from) => {
    if (query.length < 12) return;
    query[2] |= 0x80;
    query[3] = 0x83;
    server.send(query, from.port, from.address);
  });
  server.bind(53, process.argv[1]);
`;

/**
 * Starts a name server in the lab's switch that knows no names, and returns the flag of weftd for it. A lab cannot reach
 * the machine's own name servers. Containers would wait for them, and `weft doctor` would call that a fault. `lab down`
 * finds the process by its title.
 */
export function startNameServer(lab: Lab): string {
  const address = gatewayOf(lab.subnet);
  const title = `${lab.runDirectory}/name-server`;
  const enter = ["nsenter", `--net=${namespacePath(lab.switchNamespace)}`];
  startDetached([...enter, process.execPath, `--title=${title}`, "--eval", program, address], `${title}.log`);
  return `--dns=${address}`;
}

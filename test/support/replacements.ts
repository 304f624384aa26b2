// Notices what a swarm gives up: its leader, nodes, gossip peers and tasks.
import { readFileSync, statSync } from "node:fs";
import type { TestLab } from "./lab.ts";

const givenUp = /another manager leads the swarm|a manager is gone|a node is down|marking a member as failed/;

/** @returns a function that describes all that was given up since this call, including tasks of these services. */
export async function watchReplacements(
  lab: TestLab,
  services: readonly string[],
): Promise<() => Promise<readonly string[]>> {
  const tasks = async () => {
    const listed = await lab.ok(1, "service", "ps", "-q", "--filter", "desired-state=running", ...services);
    return listed.split("\n");
  };
  const before = await tasks();
  const logs = lab.hosts.map((host) => ({ ...host, offset: statSync(host.logFile).size }));
  return async () => {
    const after = await tasks();
    const logged = logs.flatMap(({ hostname, logFile, offset }) => {
      const lines = readFileSync(logFile).subarray(offset).toString().split("\n");
      return lines.filter((line) => givenUp.test(line)).map((line) => `${hostname}: ${line}`);
    });
    return [...logged, ...before.filter((id) => !after.includes(id)).map((id) => `task ${id} was replaced`)];
  };
}

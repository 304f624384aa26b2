import { demo, demoClusterStore, demoHttp, demoPolicy, openLabPaths } from "../lab/mod.ts";
import type { Command } from "./command.ts";
import { printLine } from "./output.ts";

export const demoCommands: readonly Command[] = [
  {
    name: "demo",
    summary: "Start three hosts on this machine with a swarm, an overlay network and a service; print each command",
    example: "weft demo",
    run: async (_given, signal) => {
      await demo(openLabPaths(process.env), printLine, signal);
      return 0;
    },
  },
  {
    name: "demo http",
    summary: "Show HTTP routing on three hosts: services behind one port, by host name and path",
    example: "weft demo http",
    run: async (_given, signal) => {
      await demoHttp(openLabPaths(process.env), printLine, signal);
      return 0;
    },
  },
  {
    name: "demo policy",
    summary: "Show network policy on three hosts: a stack under requests is audited and locked down",
    example: "weft demo policy",
    run: async (_given, signal) => {
      await demoPolicy(openLabPaths(process.env), printLine, signal);
      return 0;
    },
  },
  {
    name: "demo cluster-store",
    summary: "Show an overlay network without a swarm: three hosts that share an etcd",
    example: "weft demo cluster-store",
    run: async (_given, signal) => {
      await demoClusterStore(openLabPaths(process.env), printLine, signal);
      return 0;
    },
  },
];

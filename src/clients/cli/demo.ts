import { allNeeding } from "./command.ts";
import { loadLab } from "./lab.ts";
import { printLine } from "./output.ts";

export const demoCommands = allNeeding("host", [
  {
    name: "demo",
    summary: "Show an overlay network and a service on three hosts, all on this machine",
    example: "weft demo",
    run: async (_given, signal) => {
      const { demo, openLabPaths } = await loadLab();
      await demo(openLabPaths(process.env), printLine, signal);
      return 0;
    },
  },
  {
    name: "demo http",
    summary: "Show HTTP routing on three hosts: services behind one port, by host name and path",
    example: "weft demo http",
    run: async (_given, signal) => {
      const { demoHttp, openLabPaths } = await loadLab();
      await demoHttp(openLabPaths(process.env), printLine, signal);
      return 0;
    },
  },
  {
    name: "demo policy",
    summary: "Show network policy on three hosts: audit and lock down a stack while it serves requests",
    example: "weft demo policy",
    run: async (_given, signal) => {
      const { demoPolicy, openLabPaths } = await loadLab();
      await demoPolicy(openLabPaths(process.env), printLine, signal);
      return 0;
    },
  },
  {
    name: "demo cluster-store",
    summary: "Show an overlay network without a swarm: three hosts that share an etcd",
    example: "weft demo cluster-store",
    run: async (_given, signal) => {
      const { demoClusterStore, openLabPaths } = await loadLab();
      await demoClusterStore(openLabPaths(process.env), printLine, signal);
      return 0;
    },
  },
]);

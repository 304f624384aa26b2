// Faults that only make a host slow. Nothing may be replaced because of them.
import { slowDisk, starveCpu } from "../support/overload.ts";
import type { Fault } from "./fault.ts";

export const overloadFaults: readonly Fault[] = [
  {
    name: "CPU starved",
    part: "host",
    async begin({ host, random }) {
      const limit = await starveCpu(host, (3 + random.below(8)) / 100);
      return async () => await limit[Symbol.asyncDispose]();
    },
  },
  {
    name: "disk slow",
    part: "host",
    async begin({ host, random }) {
      const disk = slowDisk(host, 1000 + random.below(2000));
      return async () => await disk[Symbol.asyncDispose]();
    },
  },
];

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { EngineError } from "../../../lib/base/errors.ts";
import { checkResources } from "./check.ts";
import { parseCpuList } from "./cpu-list.ts";
import { completeCgroups } from "./fake.ts";
import { type CgroupFacts, noLimits, type Resources } from "./model.ts";
import { ociResources, updatedLimits } from "./oci.ts";
import { cgroupDirectories } from "./read.ts";
import { interfaceCounters, legacyStatistics, systemNs, unifiedStatistics } from "./statistics.ts";
import { enforceableLimits } from "./unsupported.ts";
import { mergeUpdate } from "./update.ts";

const facts: CgroupFacts = { ...completeCgroups, hasBlkioWeight: false, hasBlkioWeightDevice: false };
const mebibyte = 1 << 20;

test("checkResources() refuses in Docker's words", () => {
  const cases: readonly [Partial<Resources>, string][] = [
    [{ memoryBytes: 5 * mebibyte }, "Minimum memory limit allowed is 6MB"],
    [
      { memoryBytes: 64 * mebibyte, memorySwapBytes: 32 * mebibyte },
      "Minimum memoryswap limit should be larger than memory limit, see usage",
    ],
    [
      { memorySwapBytes: 64 * mebibyte },
      "You should always set the Memory limit when using Memoryswap limit, see usage",
    ],
    [{ memorySwappiness: 101 }, "Invalid value: 101, valid memory swappiness range is 0-100"],
    [{ memoryReservationBytes: 1 }, "Minimum memory reservation allowed is 6MB"],
    [
      { memoryBytes: 64 * mebibyte, memoryReservationBytes: 65 * mebibyte },
      "Minimum memory limit can not be less than memory reservation limit, see usage",
    ],
    [{ nanoCpus: 2.01e9 }, "range of CPUs is from 0.01 to 2.00, as there are only 2 CPUs available"],
    [{ nanoCpus: 1e9, cpuQuotaUs: 5000 }, "Conflicting options: Nano CPUs and CPU Quota cannot both be set"],
    [{ nanoCpus: 1e9, cpuPeriodUs: 5000 }, "Conflicting options: Nano CPUs and CPU Period cannot both be set"],
    [{ cpuPeriodUs: 10 }, "CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)"],
    [{ cpuQuotaUs: 10 }, "CPU cfs quota can not be less than 1ms (i.e. 1000)"],
    [{ cpusetCpus: "1-9" }, "Requested CPUs are not available - requested 1-9, available: 0-1"],
    [{ cpusetCpus: "abc" }, "Invalid value abc for cpuset cpus: invalid format: abc"],
    [{ cpusetMems: "1" }, "Requested memory nodes are not available - requested 1, available: 0"],
    [
      { cpuRealtimePeriodUs: 1000, cpuRealtimeRuntimeUs: 5000 },
      "cpu real-time runtime cannot be higher than cpu real-time period",
    ],
    [{ blkioWeight: 5 }, "Range of blkio weight is from 10 to 1000"],
  ];
  const withWeight = { ...facts, hasBlkioWeight: true };
  for (const [requested, message] of cases) {
    assert.throws(() => checkResources({ ...noLimits, ...requested }, withWeight), { name: "EngineError", message });
  }
});

test("checkResources() leaves out what the kernel cannot do, and says so", () => {
  const requested = { ...noLimits, blkioWeight: 300, oomKillDisable: true, memorySwappiness: 10 };
  const { resources, warnings } = checkResources(requested, {
    ...facts,
    hasOomKillDisable: false,
    hasSwappiness: false,
  });
  assert.deepEqual(resources, noLimits);
  assert.deepEqual(warnings, [
    "Your kernel does not support memory swappiness capabilities or the cgroup is not mounted. Memory swappiness discarded.",
    "Your kernel does not support OomKillDisable. OomKillDisable discarded.",
    "Your kernel does not support Block I/O weight or the cgroup is not mounted. Weight discarded.",
  ]);
});

test("checkResources() says nothing of a limit of processes that is none, and does not have it written", () => {
  const { resources, warnings } = checkResources({ ...noLimits, pidsLimit: 0 }, { ...facts, hasPids: false });
  assert.deepEqual([resources.pidsLimit, warnings], [undefined, []]);
});

test("a container that was created under another kernel starts with the limits that this one has", () => {
  const stored = { ...noLimits, memoryBytes: 64 * mebibyte, memorySwapBytes: 128 * mebibyte, cpuShares: 2 };
  const written = (missing: Partial<CgroupFacts>) =>
    ociResources(enforceableLimits(stored, { ...facts, ...missing }), assert.fail);
  assert.deepEqual(written({ hasSwapLimit: false }), { memory: { limit: 64 * mebibyte }, cpu: { shares: 2 } });
  assert.deepEqual(written({ hasSwapLimit: false, hasMemoryLimit: false }), { cpu: { shares: 2 } });
});

test("an update that is refused changes nothing, one that is taken changes what it names", () => {
  const now = { ...noLimits, memoryBytes: 64 * mebibyte, memorySwapBytes: 128 * mebibyte, nanoCpus: 5e8, pidsLimit: 9 };
  const update = (changes: Partial<Resources>) => mergeUpdate(now, { ...noLimits, ...changes });
  assert.deepEqual(update({}), now);
  assert.deepEqual(update({ memoryBytes: 100 * mebibyte }), { ...now, memoryBytes: 100 * mebibyte });
  assert.deepEqual(update({ pidsLimit: 0 }), { ...now, pidsLimit: 0 });
  assert.throws(() => update({ memoryBytes: 256 * mebibyte }), /smaller than already set memoryswap limit/);
  assert.throws(() => update({ cpuQuotaUs: 5000 }), {
    message: "Conflicting options: CPU Quota cannot be updated as NanoCPUs has already been set",
  });
  assert.deepEqual(
    updatedLimits(update({ pidsLimit: -1, cpuShares: 2 }), now, () => assert.fail()),
    {
      memory: { limit: 64 * mebibyte, swap: 128 * mebibyte },
      cpu: { shares: 2, period: 100_000, quota: 50_000 },
      pids: { limit: -1 },
    },
  );
});

test("ociResources() looks devices up and says nothing of what was not requested", () => {
  assert.deepEqual(ociResources(noLimits, assert.fail), {});
  const limits = { ...noLimits, blkioReadBps: [{ path: "/dev/x", value: 1000 }], oomKillDisable: true };
  assert.deepEqual(
    ociResources(limits, () => ({ major: 8, minor: 16 })),
    { memory: { disableOOMKiller: true }, blockIO: { throttleReadBpsDevice: [{ major: 8, minor: 16, rate: 1000 }] } },
  );
  assert.throws(() => ociResources({ ...noLimits, cpuShares: -1 }, assert.fail), EngineError);
});

test("lists of processors", async () => {
  assert.deepEqual([...(parseCpuList("0-2,5") ?? [])], [0, 1, 2, 5]);
  for (const bad of ["a", "1-", "3-1", "1,,2", "99999", "0-99999"]) assert.equal(parseCpuList(bad), undefined, bad);
  await fc.assert(
    fc.property(fc.string(), (text) => (parseCpuList(text)?.size ?? 0) <= 8192 * Math.max(1, text.length)),
  );
});

// These files were read in a container on Linux 6.1 with cgroups version 2.
const unified: Readonly<Record<string, string>> = {
  "cpu.stat": "usage_usec 4013\nuser_usec 1337\nsystem_usec 2676\nnr_periods 4\nnr_throttled 2\nthrottled_usec 150\n",
  "memory.current": "1540096\n",
  "memory.max": "67108864\n",
  "memory.stat": "anon 245760\nfile 1048576\ninactive_file 4096\n",
  "memory.events": "low 0\nhigh 0\nmax 3\noom 1\noom_kill 1\n",
  "pids.current": "2\n",
  "pids.max": "50\n",
  "io.stat": "254:0 rbytes=1048576 wbytes=4096 rios=10 wios=1 dbytes=0 dios=0\n",
};

test("unifiedStatistics() reads version 2's files", () => {
  const { cpu, memory, pids, blkio } = unifiedStatistics((name) => unified[name], 1 << 30);
  assert.deepEqual(cpu, {
    totalNs: 4_013_000,
    userNs: 1_337_000,
    kernelNs: 2_676_000,
    perCpuNs: undefined,
    periods: 4,
    throttledPeriods: 2,
    throttledNs: 150_000,
  });
  assert.deepEqual(memory, {
    usageBytes: 1_540_096,
    maximumBytes: undefined,
    failures: 1,
    limitBytes: 67_108_864,
    details: { anon: 245_760, file: 1_048_576, inactive_file: 4096 },
  });
  assert.deepEqual(pids, { current: 2, limit: 50 });
  assert.deepEqual(blkio, {
    bytes: [
      { major: 254, minor: 0, op: "read", value: 1_048_576 },
      { major: 254, minor: 0, op: "write", value: 4096 },
    ],
    operations: undefined,
  });
  const without = unifiedStatistics((name) => (name.endsWith(".max") ? "max\n" : undefined), 1 << 30);
  assert.equal(without.memory.limitBytes, 1 << 30);
  assert.equal(without.pids.limit, undefined);
});

test("legacyStatistics() reads version 1's files, and no limit is the host's memory", () => {
  const files: Readonly<Record<string, string>> = {
    "cpuacct.usage": "12345678\n",
    "cpuacct.usage_percpu": "12000000 345678 \n",
    "cpuacct.stat": "user 3\nsystem 4\n",
    "cpu.stat": "nr_periods 1\nnr_throttled 0\nthrottled_time 0\n",
    "memory.limit_in_bytes": "9223372036854771712\n",
    "memory.usage_in_bytes": "4096\n",
    "memory.stat": "cache 1\ntotal_inactive_file 2\n",
    "pids.current": "1\n",
    "pids.max": "max\n",
    "blkio.throttle.io_service_bytes_recursive": "254:0 Read 8192\n254:0 Total 8192\nTotal 8192\n",
  };
  const { cpu, memory, blkio } = legacyStatistics((name) => files[name], 1 << 30);
  assert.deepEqual(cpu.perCpuNs, [12_000_000, 345_678]);
  assert.deepEqual([cpu.totalNs, cpu.userNs, cpu.kernelNs], [12_345_678, 30_000_000, 40_000_000]);
  assert.equal(memory.limitBytes, 1 << 30);
  assert.deepEqual(
    blkio.bytes.map(({ op, value }) => [op, value]),
    [
      ["Read", 8192],
      ["Total", 8192],
    ],
  );
});

test("/proc files: interfaces but for the loopback, and the host's processor time", () => {
  const text = `Inter-|   Receive |  Transmit
 face |bytes packets errs drop fifo frame compressed multicast|bytes packets errs drop fifo colls carrier compressed
    lo: 1 1 0 0 0 0 0 0 1 1 0 0 0 0 0 0
  eth0: 1086 13 1 2 0 0 0 0 42 5 3 4 0 0 0 0
`;
  assert.deepEqual(interfaceCounters(text), {
    eth0: {
      rxBytes: 1086,
      rxPackets: 13,
      rxErrors: 1,
      rxDropped: 2,
      txBytes: 42,
      txPackets: 5,
      txErrors: 3,
      txDropped: 4,
    },
  });
  assert.equal(systemNs("cpu  1 2 3 4 5 6 7 8 9 10\ncpu0 1\n"), 28 * 10_000_000);
});

test("cgroupDirectories() finds a hierarchy that is mounted from below its root", () => {
  const mountinfo = [
    "35 31 0:32 /outer /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory",
    "33 31 0:30 / /sys/fs/cgroup/cpu,cpuacct rw - cgroup cgroup rw,cpu,cpuacct",
  ].join("\n");
  const found = cgroupDirectories("4:memory:/outer/a\n1:cpu,cpuacct:/a\n0::/\n", mountinfo);
  assert.deepEqual(
    [...found],
    [
      ["memory", "/sys/fs/cgroup/memory/a"],
      ["cpu", "/sys/fs/cgroup/cpu,cpuacct/a"],
      ["cpuacct", "/sys/fs/cgroup/cpu,cpuacct/a"],
    ],
  );
  assert.deepEqual(
    [...cgroupDirectories("0::/x\n", "1 1 0:1 / /sys/fs/cgroup rw - cgroup2 cgroup rw")],
    [["", "/sys/fs/cgroup/x"]],
  );
});

test("an update replaces the device limits that it names, and lifts those that it drops", () => {
  const before = { ...noLimits, blkioReadBps: [{ path: "1", value: 5 }], blkioWriteBps: [{ path: "1", value: 6 }] };
  const now = mergeUpdate(before, { ...noLimits, blkioReadBps: [{ path: "2", value: 7 }] }, ["blkioReadBps"]);
  assert.deepEqual(now.blkioWriteBps, before.blkioWriteBps);
  assert.deepEqual(updatedLimits(now, before, (path) => ({ major: 8, minor: Number(path) })).blockIO, {
    throttleReadBpsDevice: [
      { major: 8, minor: 1, rate: 0 },
      { major: 8, minor: 2, rate: 7 },
    ],
  });
});

import * as z from "zod";
import { namedObject, type Operations } from "../../../lib/api/schema.ts";
import { encryptionResponse } from "./encryption.ts";
import { doctorReport } from "./features.ts";
import { firewallReport } from "./firewall.ts";

const bugReport = namedObject("BugReport", {
  time: z.string().describe("In RFC 3339."),
  host: z
    .object({
      hostname: z.string(),
      weftVersion: z.string(),
      gitCommit: z.string(),
      buildTime: z.string(),
      kernelVersion: z.string(),
      operatingSystem: z.string(),
      osVersion: z.string(),
      architecture: z.string().describe("Docker's name for the CPU architecture, for `version`: amd64, arm64."),
      machine: z.string().describe("The name that `uname -m` prints, for `info`: x86_64, aarch64."),
      cpus: z.number(),
      memoryBytes: z.number(),
      cgroupVersion: z.enum(["1", "2"]),
      hasAppArmor: z.boolean(),
      containerdVersion: z.string(),
      containerdCommit: z.string(),
      containerdAddress: z.string(),
      snapshotter: z.string().describe("containerd's snapshotter, shown as the storage driver."),
      storageStatus: z.array(z.array(z.string())).describe("Pairs of a name and a value."),
      runcVersion: z.string(),
      runcCommit: z.string(),
    })
    .describe("The versions and the hardware, as `docker info` and `docker version` show them."),
  settings: z
    .object({
      debug: z.boolean(),
      dataRoot: z.string(),
      execRoot: z.string(),
      liveRestore: z.boolean(),
      loggingDriver: z.string(),
      cgroupDriver: z.enum(["cgroupfs", "systemd"]),
      addressPools: z.array(z.object({ base: z.string(), size: z.number() })).describe("The default address pools."),
      warnings: z.array(z.string()).describe("Those of `docker info`."),
    })
    .describe("weftd's settings, without credentials."),
  doctor: doctorReport,
  swarm: z
    .object({
      state: z.enum(["active", "error", "inactive", "locked", "pending"]),
      error: z.string(),
      controlAvailable: z.boolean().describe("Whether it is a manager."),
      nodeAddress: z.string(),
      managers: z.array(z.string()).describe("Their addresses."),
      nodes: z
        .array(
          z.object({
            id: z.string(),
            name: z.string().optional(),
            engine: z.string().optional().describe("The version of its daemon."),
            state: z.number().optional().describe("The number of swarmkit's `NodeStatus.State`."),
            message: z.string().optional(),
            address: z.string().optional(),
            availability: z.number().optional().describe("The number of swarmkit's `NodeSpec.Availability`."),
          }),
        )
        .optional(),
      services: z
        .array(
          z.object({
            id: z.string(),
            name: z.string().optional(),
            mode: z.enum(["global", "globalJob", "replicated", "replicatedJob"]).optional(),
            update: z.string().optional(),
          }),
        )
        .optional(),
      tasks: z
        .array(
          z.object({
            id: z.string(),
            serviceId: z.string(),
            slot: z.number(),
            nodeId: z.string(),
            desiredState: z.number().describe("The number of swarmkit's `TaskState`."),
            state: z.number().optional().describe("The number of swarmkit's `TaskState`."),
            error: z.string().optional(),
          }),
        )
        .optional(),
    })
    .describe("This host's part in its swarm. Only a manager lists nodes, services and tasks."),
  networks: z
    .array(
      z.object({
        id: z.string(),
        name: z.string(),
        driver: z.string(),
        scope: z.enum(["global", "local", "swarm"]),
        vnis: z.array(z.number()).describe("Its VXLAN identifiers."),
        subnets: z.array(z.string()),
        endpoints: z.array(
          z.object({
            name: z.string(),
            mac: z.string().optional(),
            ipv4: z.string().optional(),
            ipv6: z.string().optional(),
          }),
        ),
        peers: z
          .array(z.object({ name: z.string(), address: z.string() }))
          .optional()
          .describe("The other hosts that have it."),
      }),
    )
    .describe("The networks on this host."),
  firewall: firewallReport,
  encryption: encryptionResponse,
  containers: z
    .array(
      z.object({
        id: z.string(),
        name: z.string(),
        state: z.enum(["created", "dead", "exited", "removing", "running"]),
        health: z.enum(["healthy", "starting", "unhealthy"]).optional(),
        restartCount: z.number(),
        image: z.string(),
        networkMode: z.string(),
      }),
    )
    .describe("The containers on this host."),
  log: z.array(z.string()).describe("The last lines of weftd's log."),
});

export const bugReportOperations = {
  "GET /weft/bugreport": { summary: "Collect diagnostics for a bug report, without secrets", response: bugReport },
} satisfies Operations;

import { hostname } from "node:os";
import { findMissingFiles } from "../../core/engine/mod.ts";
import { DoctorCalls } from "../../lib/wire/gen/node_doctor_pb.ts";
import type { Feature } from "../../swarm/feature/mod.ts";
import { provide } from "../../swarm/shared/mod.ts";
import { doctorRoutes } from "./api/routes.ts";
import { serviceFirewallWarnings } from "./closed-ports.ts";
import { type Doctor, type DoctorOptions, openDoctor } from "./doctor.ts";
import { doctorMetrics } from "./metrics.ts";

export const doctorFeature: Feature<
  { readonly doctor: Doctor },
  Pick<DoctorOptions, "edge" | "networkViews" | "policy" | "traffic">
> = {
  start(modules, stack) {
    const { config, containers, images, volumes, runtime, swarm, store, swarmDirectory } = modules;
    const doctor = openDoctor({
      ...modules,
      node: hostname(),
      dataRoot: config().dataRoot,
      usage: containers.usage,
      log: modules.logOf("doctor"),
      runtimes: runtime.runtimes,
      crun: () => config().runtime.crun,
      examiner: modules.network.examiner,
      gossip: () => swarm.gossip(),
      missingFiles: (until) => findMissingFiles({ containerd: runtime.client, containers, images, volumes }, until),
      dnsServers: () => config().networks.dns.servers,
      dataPath: () => swarm.networks.dataPath,
      slowestWriteMs: () => Math.max(store.slowestWriteMs(), swarmDirectory.store.slowestWriteMs()),
    });
    return { doctor: stack.use(doctor) };
  },
  calls: (_host, started) =>
    provide(
      DoctorCalls,
      started.then(({ doctor }) => doctor.handlers),
    ),
  metrics: ({ doctor }) => doctorMetrics(doctor),
  routes: doctorRoutes,
  serviceWarnings: serviceFirewallWarnings,
  bugReport: async ({ doctor }, signal) => ({
    doctor: await doctor.examineHost({ only: [], measures: false }, signal),
  }),
};

import { drained } from "../../../../lib/api/backpressure.ts";
import { parseBody } from "../../../../lib/api/bodies.ts";
import type { Reply, RouteFor } from "../../../../lib/api/call.ts";
import { contractRoutes, type ResponseIn } from "../../../../lib/api/contract-routes.ts";
import { AsyncQueue } from "../../../../lib/base/async.ts";
import { EngineError } from "../../../../lib/base/errors.ts";
import type { RouteModules } from "../../../../swarm/feature/mod.ts";
import type { Backups } from "../../host/mod.ts";
import { restartAfterResponse } from "../../host/mod.ts";
import { type Report, Repository, readInventory } from "../mod.ts";
import type { SwarmBackups } from "../swarm-backups.ts";
import {
  backupsEnableBody,
  backupsProbeBody,
  backupsRecoverBody,
  backupsRunBody,
  backupsVerifyBody,
  restoreVolumesBody,
  switchBackBody,
} from "./bodies.ts";
import type { swarmBackupOperations } from "./contract.ts";

type Modules = RouteModules & { readonly backups: Backups; readonly swarmBackups: SwarmBackups };
const { jsonLine, jsonRoute, streamRoute } = contractRoutes<typeof swarmBackupOperations, Modules>();

type Progress = ResponseIn<(typeof swarmBackupOperations)["POST /weft/backups/run"]>;

/** Weft's own API for `weft backups` and `weft volume restore`. */
export const swarmBackupRoutes: readonly RouteFor<Modules>[] = [
  jsonRoute("GET /weft/backups", async (call, modules) => {
    await modules.swarm.checkRecords(call.gone);
    return await statusOf(modules, call.gone);
  }),
  jsonRoute("POST /weft/backups/probe", async (call, { swarmBackups }) => {
    const { repository } = await parseBody(call, backupsProbeBody, "backups");
    return { content: await swarmBackups.probe(new Repository(repository), call.gone) };
  }),
  jsonRoute("POST /weft/backups/enable", async (call, modules) => {
    const { repository, ...settings } = await parseBody(call, backupsEnableBody, "backups");
    await modules.swarm.checkRecords(call.gone);
    await modules.swarmBackups.enable({ ...settings, repository: repository && new Repository(repository) }, call.gone);
    return await statusOf(modules, call.gone);
  }),
  jsonRoute("POST /weft/backups/disable", async (call, modules) => {
    await modules.swarmBackups.disable();
    return await statusOf(modules, call.gone);
  }),
  jsonRoute("GET /weft/backups/snapshots", async (call, { swarmBackups }) => {
    const warnings: string[] = [];
    const { volumes, records } = await swarmBackups.list((line) => warnings.push(line), call.gone);
    const time = (ms: number) => new Date(ms).toISOString();
    return {
      volumes: volumes.map(({ name, timeMs, bytes, services }) => ({ name, time: time(timeMs), bytes, services })),
      records: records.map(({ timeMs, images }) => ({ time: time(timeMs), images: images.length })),
      warnings,
    };
  }),
  streamRoute("POST /weft/backups/run", {
    async handle(call, { swarmBackups }) {
      const { names } = await parseBody(call, backupsRunBody, "backups");
      return await progressOf((report) => swarmBackups.run({ names, report }, call.gone));
    },
  }),
  streamRoute("POST /weft/backups/prune", {
    handle: (call, { swarmBackups }) => progressOf(() => swarmBackups.prune(call.gone)),
  }),
  streamRoute("POST /weft/backups/verify", {
    async handle(call, { swarm, swarmBackups }) {
      const { names, node } = await parseBody(call, backupsVerifyBody, "backups");
      const nodeId = node && (await swarm.findNode(node)).id;
      return await progressOf((report) => swarmBackups.verify({ names, nodeId, report }, call.gone));
    },
  }),
  streamRoute("POST /weft/backups/recover", {
    async handle(call, { backups, swarmBackups }) {
      const { repository, at, ...options } = await parseBody(call, backupsRecoverBody, "backups");
      const request = { ...options, repository: new Repository(repository), atMs: timeOf(at) };
      return await progressOf(async (report) => {
        const result = await swarmBackups.recover({ ...request, report }, call.gone);
        if (result.kind === "done") return undefined;
        restartAfterResponse(call, backups);
        return new Date(result.atMs).toISOString();
      });
    },
  }),
  jsonRoute("POST /weft/volumes/switch-back", async (call, { swarm, swarmBackups }) => {
    const request = await parseBody(call, switchBackBody, "a volume");
    await swarm.checkRecords(call.gone);
    return await swarmBackups.switchBack(request, call.gone);
  }),
  streamRoute("POST /weft/volumes/restore", {
    async handle(call, { swarm, swarmBackups }) {
      const { node, at, ...options } = await parseBody(call, restoreVolumesBody, "backups");
      await swarm.checkRecords(call.gone);
      const request = { ...options, nodeId: node && (await swarm.findNode(node)).id, atMs: timeOf(at) };
      return await progressOf((report) => swarmBackups.restoreVolumes({ ...request, report }, call.gone));
    },
  }),
];

async function statusOf({ swarm, swarmBackups }: Modules, signal: AbortSignal) {
  const { settings, repository, volumes, records, prune } = await swarmBackups.status();
  const { locations, missingNodes } = await readInventory(swarm, signal);
  return {
    mode: settings.mode,
    repository,
    intervalMs: settings.intervalMs,
    keepDays: settings.keepDays,
    volumes: volumes
      .map(({ name, node, intervalMs = null, status }) => ({ name, node, intervalMs, status }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    records: records.status,
    prune: prune.status,
    locations,
    uncheckedNodes: missingNodes.map(({ node }) => node),
    missingNodes,
  };
}

/**
 * A failure before the first step is the response's status. A later one is its last line.
 * @param work returns the time for the next request if weftd restarts.
 */
async function progressOf(work: (report: Report) => Promise<unknown>): Promise<Reply> {
  const lines = new AsyncQueue<Progress>();
  const begun = Promise.withResolvers<void>();
  const ended = work((message, snapshot) => {
    begun.resolve();
    lines.push({ state: "running", message, snapshot });
  });
  await Promise.race([begun.promise, ended]);
  const last = ended
    .then(
      (at) =>
        lines.push(typeof at === "string" ? { state: "restarting", message: "", at } : { state: "done", message: "" }),
      (error: unknown) => {
        if (!(error instanceof EngineError)) throw error;
        lines.push({ state: "failed", message: error.message });
      },
    )
    .finally(() => lines.close());
  last.catch(() => {}); // it is awaited below
  return {
    kind: "stream",
    contentType: "application/json",
    run: async (out) => {
      for await (const line of lines) if (!out.write(jsonLine("POST /weft/backups/run", line))) await drained(out);
      await last;
    },
  };
}

function timeOf(text: string | undefined): number | undefined {
  return text === undefined ? undefined : Date.parse(text);
}

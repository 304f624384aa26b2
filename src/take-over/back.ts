import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import { EngineError, messageOf } from "../base/errors.ts";
import { weftdIn } from "../base/weftd-process.ts";
import {
  hostPaths,
  isAnswering,
  isDockerInstalled,
  isService,
  listDependents,
  restorePurgeScript,
  type Say,
  serviceUnit,
  startUnits,
  writeEnvironment,
} from "../host/mod.ts";
import { integer, text, textMap, texts } from "../wire/json/go-fields.ts";
import { parts } from "./all-parts.ts";
import { movedRoot, returnRoot } from "./docker-root.ts";
import { askDockerd, findDockerd } from "./dockerd.ts";
import { readContainers, readImages, readNetworks, readVolumes } from "./formats/docker-files.ts";
import { toldUnlockKey } from "./host.ts";
import { type Note, readNote, writeNote } from "./note.ts";
import { dockerService, stopWeftd } from "./service.ts";

const { dataRoot, socket } = hostPaths;
const dockerTimeoutMs = 120_000;

/**
 * Goes back to Docker, which has everything as it was, and the newest files of containers and volumes. Can be repeated
 * after an interruption.
 * @throws {EngineError} before anything has changed if Docker does not know something and `leave` is false.
 */
export async function goBack({ leave }: { readonly leave: boolean }, say: Say, signal: AbortSignal): Promise<void> {
  const note = readNote(dataRoot);
  if (note === undefined || note.phase === "back") {
    throw new EngineError("conflict", "cannot go back to Docker: 'weft take-over' has not taken over this host");
  }
  if (note.phase === "finishing" || note.phase === "finished") {
    const text = "cannot go back to Docker: after 'weft take-over --finish' its files are Weft's";
    throw new EngineError("conflict", text);
  }
  if (!isDockerInstalled()) {
    throw new EngineError("conflict", "cannot go back to Docker: dockerd is not installed; install its package first");
  }
  // Without a running weftd the socket is not tried: it may be systemd's, and a connection would start weftd.
  const isUp = weftdIn(hostPaths.pidFile) !== undefined && (await isAnswering(socket));
  const made = isUp && !leave ? await madeSince(note, signal) : [];
  if (made.length > 0) {
    const what = `Docker does not know ${made.join(", ")}, made since the take-over`;
    const help = "with --leave it goes back without them; their files stay in /var/lib/weft until the next take-over";
    throw new EngineError("conflict", `cannot go back to Docker yet: ${what}; ${help}`);
  }
  const ran = isUp
    ? (await listContainers(signal)).filter(({ State }) => State === "running").map(({ Id }) => Id)
    : note.ran;
  const units = isUp && isService() ? await listDependents([serviceUnit]) : note.units;
  // If this is interrupted, the next attempt knows what ran.
  const returning: Note = { ...note, phase: "returning", ran, units: [...units] };
  await writeNote(dataRoot, returning);
  signal.throwIfAborted();
  say("Stopping Weft and its containers");
  await stopWeftd(async () => {
    if (note.dockerRoot === movedRoot) await returnRoot();
  });
  await restorePurgeScript();
  say("Starting Docker");
  await startDocker(note, ran, say);
  await startUnits(units);
  writeEnvironment({});
  await writeNote(dataRoot, { ...returning, phase: "back" });
  say("Docker runs again. Weft's own data stays in /var/lib/weft until the next take-over.");
}

/** Whether this host runs on Docker's files, and Docker is still there to use them again. */
export function canGoBack(): boolean {
  const note = readNote(dataRoot);
  return note !== undefined && !["back", "finishing", "finished"].includes(note.phase) && isDockerInstalled();
}

/** Starts dockerd, and those containers that ran but have no restart policy. */
async function startDocker(note: Note, ran: readonly string[], say: Say): Promise<void> {
  const signal = new AbortController().signal;
  const dockerd = findDockerd(note.dockerd);
  const service = dockerService(dockerd);
  await service.atBoot(true);
  if (dockerd.pid === undefined) await service.start();
  for (const end = Date.now() + dockerTimeoutMs; !(await isAnswering(dockerd.socket)); await sleep(50)) {
    if (Date.now() > end)
      throw new EngineError("unavailable", `dockerd does not answer on ${dockerd.socket}: see its log`);
  }
  const known = new Set((await readContainers(note.dockerRoot)).containers.map(({ file }) => file.ID));
  // Docker says nothing if the container runs already.
  const start = (id: string) => askDockerd(dockerd.socket, "POST", `/containers/${id}/start`, signal);
  for (let waiting = ran.filter((id) => known.has(id)); waiting.length > 0; ) {
    const results = await Promise.allSettled(waiting.map(start));
    const failed = waiting.filter((_, at) => results[at]?.status === "rejected");
    // A container with a link to another one, or with its network, can only start after it.
    if (failed.length === waiting.length) {
      for (const one of results)
        if (one.status === "rejected") say(`A container did not start: ${messageOf(one.reason)}`);
      return;
    }
    waiting = failed;
  }
}

/** Services' tasks have it. They begin anew in Docker too. */
const taskLabel = "com.docker.swarm.task.id";
const containerList = z.array(z.object({ Id: text, Names: texts, State: text, Created: integer, Labels: textMap }));
const imageList = z.array(z.object({ Id: text, RepoTags: texts }));
const volumeList = z.object({
  Volumes: z
    .array(z.object({ Name: text }))
    .nullish()
    .transform((value) => value ?? []),
});
const networkList = z.array(z.object({ Id: text, Name: text, Scope: text }));

async function listContainers(signal: AbortSignal): Promise<z.output<typeof containerList>> {
  return containerList.parse(await askDockerd(socket, "GET", "/containers/json?all=1", signal));
}

/** The things that Weft has and Docker does not, in words. */
async function madeSince({ dockerRoot: root }: Note, signal: AbortSignal): Promise<readonly string[]> {
  const ask = (path: string) => askDockerd(socket, "GET", path, signal);
  const [{ containers }, volumes, networks] = await Promise.all([
    readContainers(root),
    readVolumes(root),
    readNetworks(root),
  ]);
  const known = new Set([
    ...containers.map(({ file }) => file.ID),
    ...readImages(root, new Set()).map(({ id }) => id),
    ...volumes.map(({ name }) => name),
    ...networks.map(({ id }) => id),
  ]);
  const isNew = (id: string) => !known.has(id);
  const docker = { root, get: undefined, unlockKey: await toldUnlockKey(ask) };
  const ofParts = await Promise.all(parts.map((part) => part.madeSince(docker, ask, signal)));
  const predefined = ["bridge", "host", "none", "docker_gwbridge"];
  return [
    ...(await listContainers(signal))
      .filter(({ Id, Labels }) => isNew(Id) && Labels[taskLabel] === undefined)
      .map(({ Id, Names }) => `container ${(Names[0] ?? Id).replace(/^\//, "")}`),
    ...imageList
      .parse(await ask("/images/json"))
      .filter(({ Id }) => isNew(Id))
      .map(({ Id, RepoTags }) => `image ${RepoTags[0] ?? Id.slice(7, 19)}`),
    ...volumeList.parse(await ask("/volumes")).Volumes.flatMap(({ Name }) => (isNew(Name) ? [`volume ${Name}`] : [])),
    ...networkList
      .parse(await ask("/networks"))
      .filter(({ Id, Name, Scope }) => isNew(Id) && Scope === "local" && !predefined.includes(Name))
      .map(({ Name }) => `network ${Name}`),
    ...ofParts.flat(),
  ];
}

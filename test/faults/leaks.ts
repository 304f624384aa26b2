// Finds things on a host that belong to nothing that its API lists.
import { readdirSync, readFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import type { LabHost } from "../../src/clients/lab/mod.ts";
import { command, type TestLab } from "../support/lab.ts";
import { containerdObjects } from "../support/leftovers.ts";
import { read } from "./read.ts";

interface Container {
  readonly Id: string;
  readonly State: { readonly Running: boolean };
  readonly NetworkSettings: { readonly SandboxID: string };
}
interface Network {
  readonly Id: string;
  readonly Containers: Readonly<Record<string, { readonly EndpointID: string; readonly Name: string }>> | null;
}

/** The ids of what the host has, and of the part of it that needs something in the kernel. */
async function ownersOn(
  host: LabHost,
  manager: LabHost,
): Promise<Readonly<Record<"all" | "living", readonly string[]>>> {
  const inspect = async <T>(list: string, pathOf: (id: string) => string) =>
    await Promise.all((await read<{ readonly Id: string }[]>(host, list)).map(({ Id }) => read<T>(host, pathOf(Id))));
  const containers = await inspect<Container>("/containers/json?all=1", (id) => `/containers/${id}/json`);
  const networks = await inspect<Network>("/networks", (id) => `/networks/${id}`);
  const living = [
    ...containers.flatMap(({ Id, State, NetworkSettings }) => (State.Running ? [Id, NetworkSettings.SandboxID] : [])),
    ...networks.flatMap(({ Id, Containers }) => {
      const endpoints = Object.values(Containers ?? {}).map(({ EndpointID }) => EndpointID);
      // The sandboxes of peers and egress gateways have no container.
      const gateways = Object.entries(Containers ?? {}).flatMap(([id, { Name }]) =>
        /^(peer\.|egress)/.test(Name) ? id : [],
      );
      // A manager lists all networks of the swarm, but only has those with endpoints. Their ids are shorter.
      return endpoints.length > 0 || Id.length === 64 ? [Id, ...endpoints, ...gateways] : [];
    }),
  ];
  // A task that has failed before it got a container has a record too.
  const { Swarm } = await read<{ readonly Swarm: { readonly NodeID: string } }>(host, "/info");
  const everywhere = await read<{ readonly ID: string; readonly NodeID?: string }[]>(manager, "/tasks");
  const tasks = everywhere.filter(({ NodeID }) => NodeID === Swarm.NodeID);
  return { living, all: [...living, ...containers.map(({ Id }) => Id), ...tasks.map(({ ID }) => ID)] };
}

function recordsOf({ dataRoot }: LabHost): string {
  const keys = ["weft/weft.db", "swarm/swarm.db"].flatMap((name) => {
    using database = new DatabaseSync(`${dataRoot}/${name}`, { readOnly: true });
    return database.prepare("SELECT key FROM entries").all();
  });
  return keys.map(({ key }) => key).join("\n");
}

/** While runc starts a health check, its arguments have the check's id. That counts only once runc hangs. */
function withoutStartingExec(line: string): string {
  const ageSeconds = Number.parseInt(line, 10);
  return ageSeconds < 20 && line.includes(" exec ") ? line.replace(/\/[0-9a-f]{64}\.pid /, " ") : line;
}

/** @returns a line for each namespace, link, rule, mount, process, snapshot, directory and record without an owner. */
export async function findLeaks(lab: TestLab, host: LabHost): Promise<readonly string[]> {
  const { all, living } = await ownersOn(host, lab.host(1));
  const { containers, tasks, snapshots } = await containerdObjects(host.execRoot);
  const inHost = async (...words: readonly string[]) => (await lab.inHost(host.number, ...words)).stdout;
  const ownLines = (text: string) => text.split("\n").filter((line) => line.includes(`${host.execRoot}/`));
  const processes = (await command(["ps", "-eo", "etimes,args"])).stdout;
  const long = /\b([0-9a-f]{64})\b/g;
  const places: readonly (readonly [kind: string, text: string, id: RegExp, owners: readonly string[]])[] = [
    ["namespace", readdirSync(`${host.execRoot}/netns`).join("\n"), /^(?:1-|lb_)?([0-9a-z]{9,12})$/gm, living],
    // The units below host/ last as long as weftd.
    ["link", await inHost("ip", "-o", "link"), /weft:(?!host\/)\w+\/(\w+)/g, living],
    ["rule", await inHost("nft", "list", "ruleset"), /br-([0-9a-f]{12})/g, living],
    ["mount", ownLines(readFileSync("/proc/mounts", "utf8")).join("\n"), long, living],
    ["process", ownLines(processes).map(withoutStartingExec).join("\n"), long, living],
    ["task of containerd", tasks, long, living],
    ["container of containerd", containers, long, all],
    ["snapshot", snapshots, /^(\S+) .* (?:Active|View) *$/gm, all],
    ["directory", readdirSync(`${host.dataRoot}/containers`).join("\n"), long, all],
    ["record", recordsOf(host), /^(?:container|endpoint|network|swarm-task)\/(\w+)$/gm, all],
  ];
  return places.flatMap(([kind, text, pattern, owners]) =>
    [...text.matchAll(pattern)].flatMap(([found, id = ""]) =>
      owners.some((owner) => owner.startsWith(id)) ? [] : `${host.hostname} has a ${kind} without an owner: ${found}`,
    ),
  );
}

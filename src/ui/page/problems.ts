import type { CauseCode, Finding } from "../../api/mod.ts";
import { shell } from "../../base/foreign-text.ts";
import type { NodeView, ServiceView } from "../model.ts";
import { duration, plural } from "./format.ts";
import { linkTo } from "./route.ts";
import type { Index, Placed } from "./state.ts";

/** A problem that needs a person: what it is, why it exists, and what to do. */
export interface Problem {
  readonly key: string;
  readonly severity: "trouble" | "warning";
  readonly title: string;
  /** The facts that were seen. */
  readonly why: string;
  /** Instructions for when a single command is not enough. */
  readonly advice?: string;
  /** A command that solves the problem or shows more about it; may be empty. */
  readonly command: string;
  readonly link: string;
}

/** A task may take this long to start before it counts as a problem. */
const timeoutMs = 15_000;
/** Only failures within this time are counted. */
const recentMs = 600_000;

/**
 * The doctor's findings about the swarm and its nodes that are not shown, because the page itself sees these problems
 * at once and knows more about them.
 */
const seenHere: readonly CauseCode[] = ["WEFT402", "WEFT403", "WEFT412", "WEFT413"];

/** Finds all problems, the worst first. Pure. */
export function findProblems(index: Index, nowMs: number): readonly Problem[] {
  const { world } = index;
  const found = [
    ...swarmProblems(index),
    ...world.findings.filter(({ code }) => !seenHere.includes(code)).map(findingProblem),
    ...index.nodes.flatMap((node) => nodeProblems(node, index, nowMs)),
    ...index.services.flatMap((service) => serviceProblems(service, index, nowMs)),
    ...index.containers.flatMap(containerProblems),
  ];
  return world.isReady ? found.sort((a, b) => Number(b.severity === "trouble") - Number(a.severity === "trouble")) : [];
}

function findingProblem({ code, severity, what, evidence, remedy, node, network }: Finding): Problem {
  return {
    key: `${code} ${what}`,
    severity: severity === "error" ? "trouble" : "warning",
    title: sentence(what).replace(/\. $/, ""),
    why: `${evidence.map(sentence).join("")}(${code})`,
    // The text is used as it is, because it may begin or end with a command.
    advice: `To do: ${remedy}`,
    command: "",
    link: network === undefined ? linkTo("nodes", node) : linkTo("networks", network),
  };
}

function swarmProblems({ world: { host } }: Index): readonly Problem[] {
  if (host === undefined) return [];
  const about = { key: "swarm", severity: "trouble", link: linkTo("nodes") } as const;
  if (host.swarm === "locked") {
    const reason = "Its tasks run, but nothing that fails is replaced.";
    return [{ ...about, title: "This manager is locked", why: reason, command: "docker swarm unlock" }];
  }
  if (host.swarm === "pending") {
    const reason = `${sentence(host.swarmError)}It gets no new tasks. Is TCP 2377 open from here to a manager?`;
    return [{ ...about, title: `No manager answers ${host.name}`, why: reason, command: "docker info" }];
  }
  if (host.swarmError === "") return [];
  return [{ ...about, title: `${host.name} has trouble with its swarm`, why: host.swarmError, command: "docker info" }];
}

function nodeProblems(node: NodeView, index: Index, nowMs: number): readonly Problem[] {
  const about = {
    key: node.id,
    link: linkTo("nodes", node.name),
    command: shell`docker node inspect --pretty ${node.id}`,
  };
  if (node.state === "down") {
    const since = node.changedMs === 0 ? "is down" : `has been down for ${duration(nowMs - node.changedMs)}`;
    const reason = `${sentence(node.message)}${strandedOn(node, index)}Is the host ${node.address} on, and its daemon running?`;
    return [{ ...about, severity: "trouble", title: `${node.name} ${since}`, why: reason }];
  }
  if (node.reachability === "unreachable") {
    const reason = "The other managers do not reach it on port 2377.";
    return [{ ...about, severity: "trouble", title: `Manager ${node.name} is unreachable`, why: reason }];
  }
  return [];
}

/** Says which tasks of services the node ran. Lost tasks are not reported as problems of their own. */
function strandedOn(node: NodeView, index: Index): string {
  const lost = (index.onNode.get(node.id) ?? []).filter(({ condition }) => condition === "lost");
  const names = [...new Set(lost.flatMap(({ service }) => service?.name ?? []))];
  if (names.length === 0) return "";
  const named = names.slice(0, 5).join(", ");
  return `It ran ${plural(lost.length, "task")} of ${named}${names.length > 5 ? ` and ${names.length - 5} more` : ""}. `;
}

function serviceProblems(service: ServiceView, index: Index, nowMs: number): readonly Problem[] {
  const about = { key: service.id, link: linkTo("services", service.name) };
  const isJob = service.mode.endsWith("-job");
  const { running, wanted } = countOf(service, index);
  const history = index.history.get(service.id) ?? [];
  const failures = history.filter(({ task, condition }) => condition === "failed" && nowMs - task.sinceMs < recentMs);
  const [latest] = failures;
  const missing = (index.current.get(service.id) ?? []).filter(({ condition }) => condition !== "running");
  const isLate = missing.length === 0 || missing.some(({ task }) => nowMs - task.createdMs > timeoutMs);
  const isOnlyLost =
    missing.length > 0 && running > 0 && latest === undefined && missing.every(({ condition }) => condition === "lost");

  if (!isJob && running < wanted && !isOnlyLost && (isLate || latest !== undefined)) {
    const many = failures.length > 1 ? ` ${plural(failures.length, "task")} failed in the last 10 min.` : "";
    return [
      {
        ...about,
        severity: running === 0 ? "trouble" : "warning",
        title: running === 0 ? `${service.name} is not running` : `${service.name} runs ${running} of ${wanted}`,
        why: `${reasonOf(missing, latest)}${many}`,
        command:
          latest === undefined
            ? shell`docker service ps --no-trunc ${service.name}`
            : shell`docker service logs --tail 50 ${service.name}`,
      },
    ];
  }
  if (/paused$/.test(service.update)) {
    const reason = `${sentence(service.updateMessage)}Some tasks still run the old version.`;
    const title = `The update of ${service.name} has stopped`;
    return [
      { ...about, severity: "warning", title, why: reason, command: shell`docker service rollback ${service.name}` },
    ];
  }
  if (failures.length > 2 || (isJob && latest !== undefined)) {
    const title = isJob ? `A task of ${service.name} failed` : `${service.name} keeps failing`;
    const reason = `${reasonOf([], latest)} ${plural(failures.length, "task")} failed in the last 10 min.`;
    return [
      {
        ...about,
        severity: "warning",
        title,
        why: reason,
        command: shell`docker service logs --tail 50 ${service.name}`,
      },
    ];
  }
  return [];
}

/** The reason that the waiting task gives, or else the one that failed last. */
function reasonOf(missing: readonly Placed[], latest: Placed | undefined): string {
  const waiting = missing.find(({ task }) => task.error !== "");
  const reported = waiting ?? latest;
  if (reported !== undefined) {
    const where = reported.node === undefined ? "" : ` on ${reported.node.name}`;
    return `${reported.name}${where}: ${(reported.task.error === "" ? reported.task.state : reported.task.error).replace(/\.?$/, ".")}`;
  }
  const [first] = missing;
  if (first === undefined) return "No node runs its tasks.";
  if (first.condition === "lost") return `${first.name} was on ${first.node?.name}, which is down.`;
  return `${first.name} is ${first.task.state}.`;
}

export function countOf(service: ServiceView, index: Index): { readonly running: number; readonly wanted: number } {
  const current = index.current.get(service.id) ?? [];
  const running = current.filter(({ condition }) => condition === "running").length;
  // A service on every node has no wanted number, so it is the number of its current tasks.
  const given = current.filter(({ condition }) => condition !== "stopping" && condition !== "lost").length;
  return { running, wanted: service.replicas ?? given };
}

function containerProblems({ id, name, state, status }: Index["containers"][number]): readonly Problem[] {
  const about = { key: id, severity: "warning", link: linkTo("containers", name) } as const;
  const command = shell`docker logs --tail 50 ${name}`;
  if (status.includes("(unhealthy)")) {
    return [{ ...about, title: `${name} is unhealthy`, why: "Its health check fails.", command }];
  }
  if (state === "restarting") {
    return [{ ...about, title: `${name} keeps restarting`, why: `It is ${status}. Its output says why.`, command }];
  }
  return [];
}

function sentence(text: string): string {
  const trimmed = text.trim();
  return trimmed === ""
    ? ""
    : `${trimmed.charAt(0).toUpperCase()}${trimmed.slice(1)}${/[.!?]$/.test(trimmed) ? "" : "."} `;
}

// Reads from a task's container what its state does not say. Each returns undefined if the node or the manager cannot tell.
import { setTimeout as sleep } from "node:timers/promises";
import type { ResponseOf } from "../../../server/api/contract/mod.ts";
import { slotOf } from "./containers.ts";
import { type DockerApi, orRefusal, type Task, unlessRefused } from "./docker-api.ts";

export interface FailedCheck {
  readonly exitCode: number;
  readonly lines: readonly string[];
}

interface Inspected {
  readonly Id: string;
  readonly State: {
    readonly Health?: { readonly Log?: readonly { readonly ExitCode: number; readonly Output: string }[] };
  };
}

const checkTimeoutMs = 10_000;
/** A manager has no events for commands on other nodes. */
const checkPollMs = 100;

/** @param service its name in the swarm. */
export function taskProbes(api: DockerApi, service: string) {
  const pathOf = (task: Task) => `/containers/${service}.${slotOf(task)}.${task.ID}`;
  const inspect = (task: Task) => unlessRefused(api.call<Inspected>("GET", `${pathOf(task)}/json`));
  return {
    /** The TCP ports on which others can reach it. */
    async ports({ ID }: Task) {
      const response = api.call<ResponseOf<"GET /weft/deploy/ports">>("GET", `/weft/deploy/ports?task=${ID}`);
      return (await unlessRefused(response))?.ports;
    },
    /** Whether it has a health check, which may be its image's. */
    async hasCheck(task: Task): Promise<boolean | undefined> {
      const container = await inspect(task);
      return container && container.State.Health !== undefined;
    },
    /** Its last health check, if that has failed. */
    async failedCheck(task: Task): Promise<FailedCheck | undefined> {
      const container = await inspect(task);
      // A check that began while the container was ending has not run.
      const tooLate = `container ${container?.Id} is not running`;
      const log = container?.State.Health?.Log?.filter(({ Output }) => Output !== tooLate) ?? [];
      if (log.at(-1)?.ExitCode === 0) return undefined;
      // The very last check may have been killed with the container.
      const last = log.slice(-2).findLast(({ Output }) => Output !== "") ?? log.at(-1);
      if (last === undefined || last.ExitCode === 0) return undefined;
      return { exitCode: last.ExitCode, lines: last.Output.split(/\r?\n/).filter((line) => line !== "") };
    },
    /** Runs the `Test` of a health check once, and returns its exit status. */
    tryCheck: (task: Task, test: readonly string[]) => unlessRefused(runCheck(api, { path: pathOf(task), test })),
  };
}

async function runCheck(
  api: DockerApi,
  { path, test: [kind, ...words] }: { readonly path: string; readonly test: readonly string[] },
): Promise<number | undefined> {
  const Cmd = kind === "CMD-SHELL" ? ["/bin/sh", "-c", ...words] : words;
  const { Id } = await api.call<{ readonly Id: string }>("POST", `${path}/exec`, { Cmd });
  // A program that does not exist is refused here, and gets an exit status too.
  await orRefusal(api.call("POST", `/exec/${Id}/start`, { Detach: true }));
  const deadline = performance.now() + checkTimeoutMs;
  while (performance.now() < deadline) {
    const { ExitCode } = await api.call<{ readonly ExitCode: number | null }>("GET", `/exec/${Id}/json`);
    if (ExitCode !== null) return ExitCode;
    await sleep(checkPollMs);
  }
  return undefined;
}

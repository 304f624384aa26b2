import { Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import { withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import type { Log } from "../../base/log.ts";
import { Wakeup } from "../../base/wakeup.ts";
import { isMountedVolume } from "../../engine/mod.ts";
import { maxReportedVolumes } from "../../swarm/volumes/locations.ts";
import { Volumes } from "../../wire/gen/volumes_pb.ts";
import type { TaskEngine } from "../tasks/mod.ts";

interface VolumeReportOptions {
  readonly engine: () => Promise<Pick<TaskEngine, "volumes">>;
  readonly clock: Clock;
  readonly log: Log;
}

const retryMs = 5000;

/** Reports this node's named volumes until the session ends. A report that fails does not end the session. */
export async function reportVolumes(
  transport: Transport,
  { engine, clock, log }: VolumeReportOptions,
  signal: AbortSignal,
): Promise<void> {
  const client = createClient(Volumes, transport);
  const { volumes } = await withSignal(engine(), signal);
  const changed = new Wakeup();
  using listener = volumes.events(({ action }) => {
    if (action === "create" || action === "destroy") changed.notify();
  });
  /** Whether each volume that the manager knows is mounted; undefined until it has accepted a complete report. */
  let sent: ReadonlyMap<string, boolean> | undefined;
  for (;;) {
    // The oldest are reported, because a volume that drops out of the report would count as removed.
    const named = (await volumes.list())
      .filter(({ anonymous }) => !anonymous)
      .sort((a, b) => Number(a.createdAt > b.createdAt) - Number(a.createdAt < b.createdAt))
      .slice(0, maxReportedVolumes)
      .map(({ name, options }) => ({ name, isMounted: isMountedVolume(options) }));
    const current = new Map(named.map(({ name, isMounted }) => [name, isMounted]));
    const present = named.filter(({ name, isMounted }) => sent?.get(name) !== isMounted);
    const removed = [...(sent?.keys() ?? [])].filter((name) => !current.has(name));
    const isComplete = sent === undefined;
    try {
      if (isComplete || present.length + removed.length > 0)
        await client.report({ isComplete, present, removed }, { signal });
      sent = current;
    } catch (error) {
      signal.throwIfAborted();
      sent = undefined;
      // Managers that run dockerd or an earlier release take no reports.
      if (ConnectError.from(error).code === Code.Unimplemented) listener[Symbol.dispose]();
      else {
        log.info("cannot report this node's volumes, trying again", { error });
        await clock.sleep(retryMs, signal);
        continue;
      }
    }
    await changed.wait(signal);
  }
}

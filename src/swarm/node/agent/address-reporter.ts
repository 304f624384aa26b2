import { isDeepStrictEqual } from "node:util";
import { type Client, Code, ConnectError } from "@connectrpc/connect";
import type { NodeNetworks } from "../../../core/network/mod.ts";
import { KeyedMutex } from "../../../lib/base/async.ts";
import type { Clock } from "../../../lib/base/clock.ts";
import type { Log } from "../../../lib/base/log.ts";
import { Wakeup } from "../../../lib/base/wakeup.ts";
import type { LocalSubnets } from "../../../lib/wire/gen/local_subnets_pb.ts";
import { boundContainerAddresses } from "../../shared/state/container-addresses.ts";
import { encodeLocalSubnets } from "../../shared/state/local-subnets.ts";

export type AddressSource = Pick<NodeNetworks, "localSubnets" | "containerAddresses" | "watchAddresses">;

interface ReporterOptions {
  readonly networks: AddressSource;
  readonly clock: Clock;
  readonly log: Log;
}

/** Changes that follow each other share a report. */
const pauseMs = 100;
const retryMs = 5000;

/** Reports the subnets of this node's own networks and its containers' addresses to the leader, for one session. */
export class AddressReporter {
  readonly #leader: Client<typeof LocalSubnets>;
  readonly #options: ReporterOptions;
  readonly #mutex = new KeyedMutex();
  #sent: object | undefined;

  constructor(leader: Client<typeof LocalSubnets>, options: ReporterOptions) {
    this.#leader = leader;
    this.#options = options;
  }

  /** Runs until the session ends. A failure does not end the session. */
  async run(signal: AbortSignal): Promise<void> {
    const { networks, clock } = this.#options;
    const changed = new Wakeup();
    using _listener = networks.watchAddresses(() => changed.notify());

    for (;;) {
      while (!(await this.flush(signal))) await clock.sleep(retryMs, signal);
      await clock.sleep(pauseMs, signal);
      await changed.wait(signal);
    }
  }

  /** Sends what has changed. @returns false if that has failed, which is logged. */
  flush(signal: AbortSignal): Promise<boolean> {
    const { networks, log } = this.#options;
    return this.#mutex.run("", async () => {
      const report = {
        subnets: encodeLocalSubnets(networks.localSubnets()),
        containerAddresses: boundContainerAddresses(networks.containerAddresses()),
      };
      if (isDeepStrictEqual(report, this.#sent)) return true;

      // A call that fails may still have arrived.
      this.#sent = undefined;
      try {
        await this.#leader.report(report, { signal });
      } catch (error) {
        signal.throwIfAborted();
        // Managers that run dockerd or the previous release lack this call.
        if (ConnectError.from(error).code !== Code.Unimplemented) {
          log.info("cannot report this node's subnets and addresses, trying again", { error });
          return false;
        }
      }
      this.#sent = report;
      return true;
    });
  }
}

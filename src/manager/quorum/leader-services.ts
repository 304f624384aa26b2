import type { ObjectStore } from "../../swarm/state/objects.ts";
import type { NodeStreams, NodeTraffic, ServiceChanges, ServiceControl, ServiceLogLine } from "../../swarm/swarm.ts";
import { CopiedRecords } from "../control/service-records.ts";
import type { LeaderClient } from "./leader-client.ts";
import type { Asked, Told } from "./leader-questions.ts";

/** Changes of services that only the leader makes. */
type Change =
  | `${"create" | "update" | "remove"}${"Service" | "Secret" | "Config"}`
  | "rebalance"
  | "putVersion"
  | "saveRegistry"
  | "removeRegistry"
  | `${"put" | "remove"}Resource`;

/** The services as any manager offers them: reads are answered here, changes are made by the leader. */
export class LeaderServices extends CopiedRecords implements ServiceControl {
  readonly #here: ServiceChanges & NodeStreams;
  readonly #leaderClient: LeaderClient;

  constructor(objects: ObjectStore, here: ServiceChanges & NodeStreams, leaderClient: LeaderClient) {
    super(objects);
    this.#here = here;
    this.#leaderClient = leaderClient;
  }

  createService = this.#change("createService");
  updateService = this.#change("updateService");
  removeService = this.#change("removeService");
  rebalance = this.#change("rebalance");
  createSecret = this.#change("createSecret");
  updateSecret = this.#change("updateSecret");
  removeSecret = this.#change("removeSecret");
  createConfig = this.#change("createConfig");
  updateConfig = this.#change("updateConfig");
  removeConfig = this.#change("removeConfig");
  putVersion = this.#change("putVersion");
  saveRegistry = this.#change("saveRegistry");
  removeRegistry = this.#change("removeRegistry");
  putResource = this.#change("putResource");
  removeResource = this.#change("removeResource");

  /** Nodes send their logs to the leader, so it is asked. */
  serviceLogs(...request: Parameters<ServiceControl["serviceLogs"]>): AsyncIterable<ServiceLogLine> {
    const [selector, options, signal] = request;
    const question = { name: "services.serviceLogs", values: [selector, options] } as const;
    return this.#leaderClient.stream(question, () => this.#here.serviceLogs(...request), signal);
  }

  /** Nodes send their traffic to the leader as well. */
  traffic(signal: AbortSignal): AsyncIterable<NodeTraffic> {
    return this.#leaderClient.stream(
      { name: "services.traffic", values: [] },
      () => this.#here.traffic(signal),
      signal,
    );
  }

  #change<K extends Change>(name: K) {
    type Result = Promise<Told<`services.${K}`>>;
    return (...values: Asked<`services.${K}`>): Result => {
      const method = this.#here[name] as (...values: readonly unknown[]) => Result;
      return this.#leaderClient.change(`services.${name}`, values, () => method.apply(this.#here, [...values]));
    };
  }
}

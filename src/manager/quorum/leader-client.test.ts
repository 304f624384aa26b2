import assert from "node:assert/strict";
import { it } from "node:test";
import { ConnectError } from "@connectrpc/connect";
import { systemClock } from "../../base/clock.ts";
import { dialManager } from "../../swarm/connection.ts";
import { notLeading } from "../control/leader-router.ts";
import { LeaderClient, type LeaderClientOptions } from "./leader-client.ts";

const { signal } = new AbortController();

it("a change that reached no leader is made by the next one", async () => {
  // Nobody listens at this address.
  const gone = dialManager("127.0.0.1:1", { kind: "none" });
  const leaders = [{ kind: "elsewhere", transport: gone.transport, close: () => gone.close() }, { kind: "here" }];
  const lead = { find: async () => leaders.shift() } as unknown as LeaderClientOptions["lead"];
  const leaderClient = new LeaderClient({ lead, objects: {} as LeaderClientOptions["objects"], clock: systemClock });
  assert.equal(await leaderClient.change("swarm.askNode", ["n", "?"], async () => "made here"), "made here");
  assert.equal(leaders.length, 0);
  gone.close();
});

it("a change that this manager could not make, because it leads no more, is made by the next one", async () => {
  const lead = { find: async () => ({ kind: "here" }) } as unknown as LeaderClientOptions["lead"];
  const leaderClient = new LeaderClient({ lead, objects: {} as LeaderClientOptions["objects"], clock: systemClock });
  const answers = [() => Promise.reject(notLeading()), async () => "made"];
  assert.equal(
    await leaderClient.change("swarm.askNode", ["n", "?"], () => (answers.shift() as () => Promise<string>)()),
    "made",
  );
});

it("without a leader users read Docker's words, whatever they have asked for", async () => {
  const lead = { find: () => Promise.reject(new ConnectError("nobody")) } as unknown as LeaderClientOptions["lead"];
  const leaderClient = new LeaderClient({ lead, objects: {} as LeaderClientOptions["objects"], clock: systemClock });
  const refusal = { code: "internal", message: /^rpc error: code = Unknown desc = The swarm does not have a leader\./ };
  await assert.rejects(
    leaderClient.change("networks.remove", ["n"], async () => {}),
    refusal,
  );
  const stream = leaderClient.stream({ name: "services.traffic", values: [] }, async function* () {}, signal);
  await assert.rejects(stream.next(), refusal);
});

import assert from "node:assert/strict";
import { command, restart } from "../support/lab.ts";
import type { Fault } from "./fault.ts";

/** The switch drops the managers' port, so that there is neither a quorum nor a session. Gossip and overlays go on. */
export const leaderlessRestart: Fault = {
  name: "weftd restarted without a leader",
  part: "host",
  async begin({ lab, host }) {
    const nft = async (script: string) => {
      const { code, output } = await command(["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`, "nft", script]);
      assert.equal(code, 0, output);
    };
    await nft("table bridge leaderless { chain cut { type filter hook forward priority 0; tcp dport 2377 drop; }; }");
    await restart(lab, host.number);
    return () => nft("delete table bridge leaderless");
  },
};

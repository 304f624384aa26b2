import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { NodeSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { NodeRole } from "../../lib/wire/gen/swarm_types_pb.ts";
import { ownCapabilities } from "./capabilities.ts";
import { earlierManagerProblemOf } from "./legacy-managers.ts";
import { checkPublishOnLabel } from "./limited-ports.ts";
import { putService, withRecords } from "./volumes/testing.ts";

for (const [label, value, capability] of [
  ["weft.publish-on", "127.0.0.1", "publish-on"],
  ["weft.at-most-one", "true", "at-most-one"],
  ["weft.schedule", "0 3 * * *", "schedules"],
  ["weft.schedule.timeout", "30m", "schedule-timeouts"],
] as const) {
  test(
    `a release without ${label} cannot become a manager while a service has it`,
    withRecords((draft) => {
      const earlier = ownCapabilities.weftCapabilities.filter((one) => one !== capability);
      assert.equal(earlierManagerProblemOf(draft, earlier), undefined);

      putService(draft, "web", { labels: { [label]: value } });
      const expected = `its release would ignore ${label} of service web: upgrade it first`;
      assert.equal(earlierManagerProblemOf(draft, earlier), expected);
      assert.equal(earlierManagerProblemOf(draft, ownCapabilities.weftCapabilities), undefined);
    }),
  );
}

test(
  "a label is refused as soon as an earlier release has been promoted, before its role has changed",
  withRecords((draft) => {
    putService(draft, "web", { labels: { "weft.publish-on": "127.0.0.1" } });
    const check = () => checkPublishOnLabel(draft, draft.get("service", "web")?.spec ?? assert.fail(), "");
    const worker = { id: "old", role: NodeRole.WORKER, description: { hostname: "old" } };
    draft.put("node", create(NodeSchema, worker));
    check();

    draft.put("node", create(NodeSchema, { ...worker, spec: { desiredRole: NodeRole.MANAGER } }));
    assert.throws(check, /manager old would ignore it/);
  }),
);

import assert from "node:assert/strict";
import { test } from "node:test";
import { invalid, openServices, refused, services, specOf } from "../../../swarm/manager/control/testing-services.ts";
import { backupSettingsOf } from "../../../swarm/shared/resources/backups.ts";
import { putBackupSettings, withRecords } from "../../../swarm/shared/volumes/testing.ts";
import { backupsSwarmHooks } from "./swarm-hooks.ts";

test(
  "a restored manager holds the swarm's backups",
  withRecords((draft) => {
    putBackupSettings(draft);
    backupsSwarmHooks.afterRestore?.(draft);
    assert.equal(backupSettingsOf(draft)?.mode, "held");
  }),
);

test("a service with a schedule for backups and no kept volume is refused", async () => {
  await openServices([backupsSwarmHooks]);
  const spec = specOf("db", { spec: { annotations: { name: "db", labels: { "weft.backup.every": "1h" } } } });

  const reason = "only kept volumes are backed up: give the service a named volume for each replica";
  await refused(...invalid(`label weft.backup.every: ${reason}`), services.createService(spec));
});

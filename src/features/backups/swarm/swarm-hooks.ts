import { refusingAsInvalid } from "../../../swarm/manager/mod.ts";
import {
  backupResultKind,
  backupSettingsKind,
  missingDataKind,
  ruleFor,
  type SwarmFeature,
} from "../../../swarm/shared/mod.ts";
import { checkBackupLabels } from "./backup-labels.ts";
import { suspendBackups } from "./suspend-backups.ts";

export const backupsSwarmHooks: SwarmFeature = {
  admitService(_draft, { after }) {
    const spec = after?.spec;
    if (spec !== undefined) refusingAsInvalid(() => checkBackupLabels(spec));
  },
  resourceRules: [ruleFor(backupSettingsKind), ruleFor(backupResultKind), ruleFor(missingDataKind)],
  afterRestore: suspendBackups,
};

import { withoutMissing, withoutZero } from "../../../lib/base/go-json.ts";
import { parseJson } from "../../../lib/base/json.ts";
import {
  type Mount,
  Mount_BindOptions_Propagation,
  Mount_Consistency,
  Mount_Type,
} from "../../../lib/wire/gen/swarm_types_pb.ts";

type Json = Readonly<Record<string, unknown>>;

const mountTypes: Readonly<Record<Mount_Type, string>> = {
  [Mount_Type.BIND]: "bind",
  [Mount_Type.VOLUME]: "volume",
  [Mount_Type.TMPFS]: "tmpfs",
  [Mount_Type.NPIPE]: "npipe",
  [Mount_Type.CLUSTER]: "cluster",
};
const consistencies: Readonly<Record<Mount_Consistency, string>> = {
  [Mount_Consistency.DEFAULT]: "",
  [Mount_Consistency.CONSISTENT]: "consistent",
  [Mount_Consistency.CACHED]: "cached",
  [Mount_Consistency.DELEGATED]: "delegated",
};
export const propagations: Readonly<Record<Mount_BindOptions_Propagation, string>> = {
  [Mount_BindOptions_Propagation.RPRIVATE]: "rprivate",
  [Mount_BindOptions_Propagation.PRIVATE]: "private",
  [Mount_BindOptions_Propagation.RSHARED]: "rshared",
  [Mount_BindOptions_Propagation.SHARED]: "shared",
  [Mount_BindOptions_Propagation.RSLAVE]: "rslave",
  [Mount_BindOptions_Propagation.SLAVE]: "slave",
};

/** A mount in the form of Docker's API, for services and for their tasks' containers. */
export function mountJson(mount: Mount): Json {
  const { bindOptions: bind, volumeOptions: volume, tmpfsOptions: tmpfs } = mount;
  const driver = volume?.driverConfig;
  return {
    ...withoutZero({
      Type: mountTypes[mount.type],
      Source: mount.source,
      Target: mount.target,
      ReadOnly: mount.readonly,
      Consistency: consistencies[mount.consistency],
    }),
    ...withoutMissing({
      BindOptions:
        bind === undefined
          ? undefined
          : withoutZero({
              Propagation: propagations[bind.propagation],
              NonRecursive: bind.nonrecursive,
              CreateMountpoint: bind.createmountpoint,
              ReadOnlyNonRecursive: bind.readonlynonrecursive,
              ReadOnlyForceRecursive: bind.readonlyforcerecursive,
            }),
      VolumeOptions:
        volume === undefined
          ? undefined
          : {
              ...withoutZero({ NoCopy: volume.nocopy, Labels: volume.labels, Subpath: volume.subpath }),
              ...withoutMissing({
                DriverConfig: driver && withoutZero({ Name: driver.name, Options: driver.options }),
              }),
            },
      // The options are JSON inside the message. Managers of other engines may have written something else.
      TmpfsOptions:
        tmpfs === undefined
          ? undefined
          : withoutZero({ SizeBytes: Number(tmpfs.sizeBytes), Mode: tmpfs.mode, Options: parseJson(tmpfs.options) }),
    }),
  };
}

import { create } from "@bufbuild/protobuf";
import * as z from "zod";
import { integer } from "../../../lib/api/go-json.ts";
import { EngineError, invalid } from "../../../lib/base/errors.ts";
import {
  type Mount,
  Mount_BindOptions_Propagation,
  Mount_Consistency,
  Mount_Type,
  MountSchema,
} from "../../../lib/wire/gen/swarm_types_pb.ts";
import { mountBody } from "./mounts.ts";
import { listOf, optional, pick, wholeNumber } from "./swarm-fields.ts";

/** An element of `ContainerSpec.Mounts`. It is like a container's, but sizes are passed on and must stay exact. */
export const taskMountBody = mountBody.extend({
  TmpfsOptions: optional(z.object({ SizeBytes: wholeNumber, Mode: integer, Options: listOf(z.array(z.string())) })),
});

const types = { "": Mount_Type.BIND, bind: Mount_Type.BIND, volume: Mount_Type.VOLUME, tmpfs: Mount_Type.TMPFS };
const propagations = {
  "": Mount_BindOptions_Propagation.RPRIVATE,
  rprivate: Mount_BindOptions_Propagation.RPRIVATE,
  private: Mount_BindOptions_Propagation.PRIVATE,
  rshared: Mount_BindOptions_Propagation.RSHARED,
  shared: Mount_BindOptions_Propagation.SHARED,
  rslave: Mount_BindOptions_Propagation.RSLAVE,
  slave: Mount_BindOptions_Propagation.SLAVE,
};
const consistencies = {
  "": Mount_Consistency.DEFAULT,
  default: Mount_Consistency.DEFAULT,
  consistent: Mount_Consistency.CONSISTENT,
  cached: Mount_Consistency.CACHED,
  delegated: Mount_Consistency.DELEGATED,
};

/** @throws {EngineError} `invalid` in Docker's words; `unsupported` for cluster volumes. */
export function parseTaskMount(body: z.output<typeof taskMountBody>): Mount {
  if (body.Type.toLowerCase() === "cluster") {
    throw new EngineError("unsupported", "mounts of type cluster are not supported by this version of weftd");
  }
  const { BindOptions: bind, VolumeOptions: volume, TmpfsOptions: tmpfs } = body;
  return create(MountSchema, {
    type: pick(types, body.Type, (value) => `invalid MountType: ${JSON.stringify(value)}`),
    source: body.Source,
    target: body.Target,
    readonly: body.ReadOnly,
    consistency: pick(consistencies, body.Consistency, (value) => `invalid Consistency: ${JSON.stringify(value)}`),
    ...(bind === undefined
      ? {}
      : {
          bindOptions: {
            propagation: pick(
              propagations,
              bind.Propagation,
              (value) => `invalid MountPropagation: ${JSON.stringify(value)}`,
            ),
            nonrecursive: bind.NonRecursive,
            createmountpoint: bind.CreateMountpoint,
            readonlynonrecursive: bind.ReadOnlyNonRecursive,
            readonlyforcerecursive: bind.ReadOnlyForceRecursive,
          },
        }),
    ...(volume === undefined
      ? {}
      : {
          volumeOptions: {
            nocopy: volume.NoCopy,
            labels: { ...volume.Labels },
            subpath: volume.Subpath,
            ...(volume.DriverConfig === undefined
              ? {}
              : { driverConfig: { name: volume.DriverConfig.Name, options: { ...volume.DriverConfig.Options } } }),
          },
        }),
    ...(tmpfs === undefined
      ? {}
      : {
          tmpfsOptions: {
            sizeBytes: tmpfs.SizeBytes,
            mode: parseMode(tmpfs.Mode),
            options: tmpfs.Options.length === 0 ? "" : JSON.stringify(tmpfs.Options),
          },
        }),
  });
}

function parseMode(mode: number): number {
  if (mode < 0 || mode > 0xffff_ffff) throw invalid(`invalid tmpfs mode ${mode}`);
  return mode;
}

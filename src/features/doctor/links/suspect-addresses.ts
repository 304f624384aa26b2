// Finds the ends of a silent link whose advertised addresses may be the cause. Pure.
import { addressProblemOf } from "../../../swarm/shared/mod.ts";
import type { Suspect } from "../host/address-causes.ts";
import type { JudgedLink } from "./judge.ts";
import type { MeasuredHost } from "./model.ts";

export function suspectsOf({ ends: [a, b], readings }: JudgedLink): readonly Suspect[] {
  const carriesPackets = readings.some(({ largestBytes, tunnel }) => largestBytes > 0 || tunnel !== undefined);
  return carriesPackets ? [] : [suspectOf(a, b), suspectOf(b, a)].filter((one) => one !== undefined);
}

function suspectOf({ name, address, measured }: MeasuredHost, other: MeasuredHost): Suspect | undefined {
  if (measured === undefined || other.measured === undefined) return undefined;
  const problem = addressProblemOf(
    { ...measured.addressing, address: measured.dataPath },
    { ...other.measured.addressing, address: other.measured.dataPath },
  );
  if (problem === undefined) return undefined;

  // An address that answers on another port is the right one. Its NAT may still forward too few ports.
  const silence = other.measured.sampling.figures.find(({ host }) => host === address)?.silence;
  return silence?.isHostAnswering === true && problem.kind !== "forwarded" ? undefined : { name, problem };
}

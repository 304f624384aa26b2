import type { Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { stackOf } from "../../../swarm/shared/mod.ts";

export const pairHint = "To test the path between two containers, name both";
const maxNamed = 10;

const nameOf = (service: Service) => service.spec?.annotations?.name ?? service.id;

/** The error message for a name that no service has. It may be that of a stack or of a task. Pure. */
export function describeUnknownService(term: string, services: readonly Service[]): string {
  const ofStack = services.filter((service) => stackOf(service) === term).map(nameOf);
  if (ofStack.length > 0) {
    const names = ofStack.toSorted().slice(0, maxNamed).join(", ");
    const rest = ofStack.length > maxNamed ? ` and ${ofStack.length - maxNamed} more` : "";
    return `${term} is a stack. Name one of its services: ${names}${rest}. Without a name, weft doctor checks the whole swarm`;
  }

  const owner = services.map(nameOf).find((name) => term.startsWith(`${name}.`));
  if (owner !== undefined) {
    return `${term} is not a service. To test all tasks of ${owner}, run weft doctor ${owner}. To test the path to one task, run weft doctor CALLER ${term}`;
  }

  return `No such service: ${term}. ${pairHint}`;
}

// The warnings of a deployment's plan about labels, variables and networks. Pure.
import { labelWarnings } from "../../lib/base/labels/mistakes.ts";
import type { Change, ChangedValue, Finding, Remark, Stack } from "../deploy/mod.ts";

interface LabelProblem {
  /** Its name in the swarm. */
  readonly service: string;
  readonly text: string;
}

interface Planned {
  readonly changes: readonly (Change & { readonly values?: readonly ChangedValue[] })[];
  readonly problems: readonly LabelProblem[];
}

export function findPlanWarnings(stack: Stack, { changes, problems }: Planned): readonly Finding[] {
  const ineffective = stack.services.flatMap(({ spec }) =>
    labelWarnings(spec.Labels, "service").map((text) => ({ service: spec.Name, text })),
  );
  const emptied = changes.flatMap(({ name, values = [] }) =>
    values.flatMap(({ path, isEmptied }) => {
      const text = `${path.replace("Env.", "")} loses its value; if that is a mistake, check .env and the shell's variables`;
      return isEmptied ? { owner: ownerOf(stack, name), key: "environment", text } : [];
    }),
  );
  const ofLabels = [...ineffective, ...problems].map((one) => labelFinding(stack, one));
  return [...ofLabels, ...emptied].map((one) => ({ ...one, isWarning: true }));
}

/** Whether the plan has a rollout's warning already. The manager repeats it for the new network and for each service on it. */
export function repeatsNetworkWarning({ subject, text }: Remark, planned: readonly Finding[]): boolean {
  return planned.some((note) => {
    const isOfCreation = note.owner === `network ${subject}` && note.text === text;
    return isOfCreation || text === `${note.owner}: ${note.text}`;
  });
}

export function labelFinding(stack: Stack, { service, text }: LabelProblem): Finding {
  return { owner: ownerOf(stack, service), key: "labels", text };
}

function ownerOf({ services }: Stack, service: string): string {
  return `service ${services.find(({ spec }) => spec.Name === service)?.name ?? service}`;
}

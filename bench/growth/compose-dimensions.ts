// A dimension for each list and map of a Compose file: what `weft deploy` takes to translate it into a stack, and to plan.
// The dimensions of the API measure what weftd then does with the stack.
import type * as z from "zod";
import { fileSchema, networkSchema, serviceSchema, volumeSchema } from "../../src/clients/deploy/compose/model.ts";
import { planChanges } from "../../src/clients/deploy/plan/plan.ts";
import { stackOf, swarmOf } from "../../src/clients/deploy/testing.ts";
import { addressOf, nameOf } from "./api-fillers.ts";
import { type Dimension, type Trial, times } from "./model.ts";
import { collectionsOf, type Filler, type Fillers, fillerOf, grown, textOf } from "./schema-paths.ts";

const usualSize = 3000;

const fillers: Fillers = new Map<string, Filler>([
  ["ports[]", { value: (i) => ({ target: 20_000 + i, published: `${20_000 + i}`, host_ip: "192.0.2.1" }) }],
  ["volumes[]", { value: (i) => ({ type: "volume", source: nameOf(i), target: `/v/${i}` }) }],
  // Each secret gets a hash that is slow on purpose.
  ["secrets[]", { value: (i) => ({ source: nameOf(i) }), size: 20 }],
  ["configs[]", { value: (i) => ({ source: nameOf(i) }) }],
  ["networks{}", { key: nameOf, value: () => ({}) }],
  ["depends_on{}", { key: nameOf, value: () => ({ condition: "service_started" }) }],
  ["links[]", { value: nameOf }],
  ["devices[]", { value: (i) => `/dev/null:/dev/null${i}` }],
  ["dns[]", { value: addressOf }],
  ["extra_hosts[]", { value: (i) => `host${i}=${addressOf(i)}` }],
  ["tmpfs[]", { value: (i) => `/v/${i}` }],
  ["ulimits{}", { value: () => 1024 }],
  ["constraints[]", { value: (i) => `node.labels.key${i}!=value` }],
  ["preferences[]", { value: (i) => ({ spread: `node.labels.key${i}` }) }],
  ["generic_resources[]", { value: (i) => ({ discrete_resource_spec: { kind: `kind${i}`, value: 1 } }) }],
  ["ipam.config[]", { value: (i) => ({ subnet: `10.${i >> 8}.${i & 255}.0/24` }) }],
]);

/** The smallest entry of each section of a file. */
const entries = {
  services: () => ({ image: "toolbox" }),
  networks: (name: string) => ({ name }),
  volumes: (name: string) => ({ name }),
  secrets: (name: string) => ({ name, content: "x" }),
  configs: (name: string) => ({ name, content: "x" }),
};
type Section = keyof typeof entries;

function sectionOf(section: Section, count: number): object {
  return Object.fromEntries(times(count, (i) => [nameOf(i), entries[section](nameOf(i))]));
}

/** The section that declares what a service's key names. */
const declaring = new Map<string | undefined, Section>([
  ["depends_on", "services"],
  ["links", "services"],
  ["networks", "networks"],
  ["volumes", "volumes"],
  ["secrets", "secrets"],
  ["configs", "configs"],
]);

function dimension(name: string, size: number, projectOf: (size: number) => object): Dimension {
  const run = async (trial: Trial) => {
    const project = projectOf(trial.size);
    const stack = await trial.clientStep("translate", () => stackOf(project));
    const swarm = await trial.clientStep("first plan", () => swarmOf(stack));
    await trial.clientStep("next plan", () => planChanges({ stack, images: new Map(), shouldPrune: true }, swarm));
  };
  return { name: `compose ${name}`, size, run };
}

function dimensionsOf(section: Section, schema: z.core.$ZodType): readonly Dimension[] {
  const ofKeys = collectionsOf(schema).map((path) =>
    dimension(`${section}{}.${textOf(path)}`, fillerOf(fillers, path).size ?? usualSize, (size) => {
      const subject = grown(entries[section]("subject"), { path, size, fillers });
      const named = section === "services" ? declaring.get(path[0]) : undefined;
      const project = new Map<Section, object>(named === undefined ? [] : [[named, sectionOf(named, size)]]);
      return Object.fromEntries(project.set(section, { ...project.get(section), subject }));
    }),
  );
  const ofCount = dimension(`${section}{}`, usualSize, (size) => ({ [section]: sectionOf(section, size) }));
  return [ofCount, ...ofKeys];
}

export const composeDimensions: readonly Dimension[] = [
  ...dimensionsOf("services", serviceSchema),
  ...dimensionsOf("networks", networkSchema),
  ...dimensionsOf("volumes", volumeSchema),
  ...dimensionsOf("secrets", fileSchema),
  ...dimensionsOf("configs", fileSchema),
];

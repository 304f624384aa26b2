// The dimensions inside of texts: long values, and Weft's labels that hold lists.
import { inputLimits } from "../../src/lib/base/input-limits.ts";
import { addressOf, nameOf } from "./api-fillers.ts";
import { type Dimension, type Trial, times } from "./model.ts";
import { type Kind, kinds, live } from "./objects.ts";

function objectWith(name: string, size: number, kind: Kind, fieldsOf: (size: number) => object): Dimension {
  const run = (trial: Trial) => live(trial, kind, { ...kind.base("subject"), ...fieldsOf(trial.size) }, trial.observe);
  return { name, size, run };
}

function longLabel(bytes: number) {
  return { Labels: { long: "x".repeat(bytes) } };
}

function longData(bytes: number) {
  return { Data: Buffer.alloc(bytes, "x").toString("base64") };
}

function listLabel(label: string, entryOf: (index: number) => string, others: object = {}): Dimension {
  return objectWith(`label ${label}`, inputLimits.entries, kinds.service, (size) => ({
    Labels: { ...others, [label]: times(size, entryOf).join() },
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] },
  }));
}

const route = { "com.docker.lb.hosts": "a.example", "com.docker.lb.port": "80" };

export const textDimensions: readonly Dimension[] = [
  objectWith("bytes of a container's label", 1_000_000, kinds.container, longLabel),
  objectWith("bytes of a service's label", 1_000_000, kinds.service, longLabel),
  objectWith("bytes of a secret", 500_000, kinds.secret, longData),
  objectWith("bytes of a config", 1_000_000, kinds.config, longData),
  listLabel("weft.allow.from", (i) => `${nameOf(i)}:80`),
  listLabel("weft.allow.to", (i) => `${addressOf(i)}:443`),
  listLabel("weft.allow.clients", addressOf),
  listLabel("com.docker.lb.hosts", (i) => `${nameOf(i)}.example`, route),
  listLabel("weft.http.cors", (i) => `https://${nameOf(i)}.example`, route),
];

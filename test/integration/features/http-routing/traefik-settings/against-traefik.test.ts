// Compares the routers that Weft makes of Traefik's settings and labels with those that Traefik made.
// With WEFT_ASK_TRAEFIK=1 the `traefik` on PATH gets the cases of its major version, and its answers are written down.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { defaultSettings } from "../../../../../src/features/http-routing/haproxy/settings.ts";
import { namesFrom } from "../../../../../src/features/http-routing/labels/traefik-names.ts";
import { TraefikView } from "../../../../../src/features/http-routing/labels/traefik-view.ts";
import { defaultTraefik, readTraefikSettings } from "../../../../../src/features/http-routing/mod.ts";
import { ConfigSchema, ServiceSchema } from "../../../../../src/lib/wire/gen/swarm_objects_pb.ts";
import { type Case, cases, usualServices } from "./cases.ts";
import { askTraefik, type TraefikRouters } from "./traefik.ts";

const answersFile = new URL("answers.txt", import.meta.url);
const sections = readFileSync(answersFile, "utf8").split(/^## /m).slice(1);
const answers = new Map(sections.map((text) => text.trim().split("\n")).map(([name = "", ...lines]) => [name, lines]));

function lineOf(rule: string, entryPoint: string, isTls: boolean, middlewares: string): string {
  return [rule, entryPoint, isTls ? "tls" : "plain", ...namesFrom(middlewares)].join(" ");
}

/** The routers that get requests on the two entry points which the proxies replace. */
function linesOfTraefik(routers: TraefikRouters): string[] {
  const redirects = Object.values(routers).filter(({ service }) => service === "noop@internal");
  const working = Object.values(routers).filter(
    ({ status, service }) => status !== "disabled" && !service.endsWith("@internal"),
  );
  return working.flatMap(({ rule, using, tls, middlewares, priority = 0 }) =>
    using
      .filter((name) => name.startsWith("web"))
      .filter((name) => !redirects.some((one) => one.using.includes(name) && (one.priority ?? 0) > priority))
      .map((name) => lineOf(rule, name, tls !== undefined, middlewares.join())),
  );
}

function viewOf({ args = [], env = [], files = {} }: Case): TraefikView {
  const configs = Object.entries(files).map(([id, text]) =>
    create(ConfigSchema, { id, spec: { data: Buffer.from(text) } }),
  );
  const references = configs.map(({ id }) => ({
    configId: id,
    target: { case: "file" as const, value: { name: id } },
  }));
  const container = { args: [...args], env: [...env], configs: references };
  const ports = [80, 443, 9000].map((port) => ({ targetPort: port, publishedPort: port }));
  const spec = { endpoint: { ports }, task: { runtime: { case: "container" as const, value: container } } };
  const traefik = { service: create(ServiceSchema, { spec }), configs, networks: [] };
  return new TraefikView(defaultSettings, readTraefikSettings({ traefik, files: [], before: defaultTraefik }).settings);
}

/** The routers that reach the reader of labels, without those that it refuses for unknown middlewares or TLS options. */
function linesOfWeft(view: TraefikView, { services = usualServices }: Case): string[] {
  const names = view.namesOf(() => services);
  const routers = services.flatMap((service) => names.routersOf(view.apply(service).labels, "http"));
  return routers.flatMap(({ name, labels }) => {
    const get = (label: string) => labels.get(`http.routers.${name}.${label}`) ?? "";
    const isDefined = (one: string) => [...labels.keys()].some((label) => label.startsWith(`http.middlewares.${one}.`));
    if (!namesFrom(get("middlewares")).every(isDefined) || get("tls.options") !== "") return [];
    return namesFrom(get("entrypoints")).map((point) =>
      lineOf(get("rule"), point, get("tls") === "true", get("middlewares")),
    );
  });
}

function sorted(lines: readonly string[]): string[] {
  return lines.toSorted((a, b) => (a < b ? -1 : 1));
}

if (process.env["WEFT_ASK_TRAEFIK"] === "1") {
  const major = Number(/Version:\s*v?(\d)/.exec(execFileSync("traefik", ["version"], { encoding: "utf8" }))?.[1]);
  for (const [name, given] of Object.entries(cases)) {
    if (given.version === major)
      answers.set(name, sorted(linesOfTraefik(await askTraefik(given, given.services ?? usualServices))));
  }
  const texts = Object.keys(cases).map((name) => [`## ${name}`, ...(answers.get(name) ?? [])].join("\n"));
  writeFileSync(
    answersFile,
    `# The routers of Traefik 2 and 3: rule, entry point, TLS, middlewares.\n${texts.join("\n")}\n`,
  );
}

for (const [name, given] of Object.entries(cases)) {
  test(`the same routers as in Traefik: ${name}`, () => {
    const expected = answers.get(name) ?? [];
    assert.notDeepEqual(expected, [], "the case is new: ask Traefik with WEFT_ASK_TRAEFIK=1");
    assert.deepEqual(sorted(linesOfWeft(viewOf(given), given)), expected);
  });
}

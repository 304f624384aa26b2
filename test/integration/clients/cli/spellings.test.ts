// Gives each usual spelling to each label, network option, flag and x-weft- key, and compares stored labels with 0.8.0.
// A spelling is understood if it has the effect of the manual's spelling. No host is started.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import type { Command } from "../../../../src/clients/cli/command.ts";
import { home } from "../../../../src/lib/base/installation.ts";
import { migrateLabels, migrateNetworkOptions } from "../../../../src/lib/base/labels/migration.ts";
import type { Label, LabelledObject, Labels } from "../../../../src/lib/base/labels/model.ts";
import { isLifted } from "../../../../src/lib/base/labels/protecting.ts";
import { publishEntries, publishOnLabel } from "../../../../src/lib/base/labels/publish-on.ts";
import { spellLabels } from "../../../../src/lib/base/labels/stored-spellings.ts";
import { SecretSchema } from "../../../../src/lib/wire/gen/swarm_objects_pb.ts";
import { ServiceSpecSchema } from "../../../../src/lib/wire/gen/swarm_specs_pb.ts";
import { acceptLabels, acceptServiceLabels } from "../../../../src/server/api/parse/labels.ts";
import { parseNetwork } from "../../../../src/server/api/parse/network.ts";
import { unpackRelease } from "../../../support/earlier-release.ts";

/** The manual's spelling of a value, and others that people type for it. */
type Spellings = readonly [manual: string, ...usual: string[]];

const truthValues: readonly Spellings[] = [
  ["true", "True", "TRUE", "yes", "Yes", "y", "on", "1", "enabled", " true "],
  ["false", "False", "FALSE", "no", "No", "n", "off", "0", "disabled", " false "],
];
const minutes: Spellings = ["2m", "120", "120s", "2min", "2 min", "2 minutes", "1m60s", "2 Min", "120S", " 2m "];
const days: Spellings = ["168h", "7d", "7 days", "1w", "1 week", "7D"];
const port: Spellings = ["8080", "8080/tcp", " 8080 "];

function wordSpellings(word: string): Spellings {
  const capitalised = word.charAt(0).toUpperCase() + word.slice(1);
  return [word, capitalised, word.toUpperCase(), ` ${word} `, ...(word === "off" ? ["false", "no", "0"] : [])];
}

function listSpellings(one: string, other: string): Spellings {
  return [`${one},${other}`, `${one}, ${other}`, `${one} ${other}`, `${one},\n${other}`, `${one}\n${other}\n`];
}

const labelLists = new Map([
  ["weft.address", listSpellings("192.0.2.1", "192.0.2.2")],
  ["weft.public-address", listSpellings("192.0.2.1", "192.0.2.2")],
  ["weft.publish-on", listSpellings("127.0.0.1", "10.0.0.0/24")],
  ["weft.slot-ip.NETWORK", listSpellings("10.0.5.20-10.0.5.22", "10.0.5.30")],
  ["weft.devices", listSpellings("/dev/dri", "/dev/kvm")],
  ["weft.backup.exclude", listSpellings("/a", "/b")],
]);
const flagLists = new Map([
  ["trust", listSpellings("10.0.0.0/8", "192.0.2.1")],
  ["proxy-protocol", listSpellings("10.0.0.0/8", "192.0.2.1")],
  ["entrypoint", listSpellings("a=81", "b=82")],
  ["dns-resolvers", listSpellings("192.0.2.1:53", "192.0.2.2:53")],
  ["host", listSpellings("a.test", "b.test")],
  ["via", listSpellings("a", "b")],
  ["profile", listSpellings("a", "b")],
  ["unpublish", listSpellings("a", "b")],
]);

/** The kind of a label's value is taken from the manual's examples, not from its parser. */
function spellingsOfLabel(name: string, { examples }: Label): readonly Spellings[] {
  const list = labelLists.get(name);
  if (list !== undefined) return [list];
  const takesNames = /^weft\.(?:allow\.|volumes\.group$|http\.shares-with$)|\.(?:network|service_cluster)$/.test(name);
  if (takesNames) return [];

  return examples.flatMap((example): readonly Spellings[] => {
    if (example === "true" || example === "false") return truthValues;
    if (/^\d+d$/.test(example)) return [minutes, days];
    if (/^(?:\d+[smh])+$/.test(example)) return [minutes];
    if (/^80(?:00)?$/.test(example)) return [port];
    if (/^[a-z][a-z\d]+$/.test(example)) return [wordSpellings(example)];
    const [, one, other] = /^([\w./]+),([\w./]+)$/.exec(example) ?? [];
    return one === undefined || other === undefined ? [] : [listSpellings(one, other)];
  });
}

/** The effect of a text. An error or a warning counts as a report. */
interface Outcome {
  readonly effect: unknown;
  readonly isReported: boolean;
}

interface Setting {
  readonly name: string;
  readonly spellings: readonly Spellings[];
  readonly outcomeOf: (text: string) => Outcome;
}

const modules = [
  "lib/base/labels/mistakes",
  "lib/base/labels/read",
  "lib/base/labels/table",
  "lib/base/host-access",
  "core/network/drivers/overlay/options",
  "core/network/drivers/overlay/multicast",
  "core/network/drivers/parent/host-link",
  "core/network/firewall/source-guard",
  "swarm/manager/orchestrator/start-order",
  "swarm/shared/state/fixed-addresses",
  "swarm/shared/volumes/backup-labels",
  "features/http-routing/node-messages",
  "server/api/parse/network",
  "clients/cli/command",
  "clients/cli/commands",
  "clients/deploy/compose/parse",
];

/** @param moved the modules that have other paths in each release. */
async function load(root: string, moved: readonly string[]) {
  const files = [...modules, ...moved];
  return Object.assign({}, ...(await Promise.all(files.map((file) => import(`${root}/src/${file}.ts`)))));
}

type Release = Awaited<ReturnType<typeof load>>;

function attempt(run: () => Outcome): Outcome {
  try {
    return run();
  } catch (error) {
    if (error instanceof TypeError) throw error;
    return { effect: "refused", isReported: true };
  }
}

/** Asks the code that acts on a label, where that knows more than the table. */
function effectOfLabel(release: Release, name: string, labels: Labels): unknown {
  const text = labels[name] ?? "";
  switch (name) {
    case "weft.address":
      return release.exclusiveAddressesOf(labels);
    case "weft.public-address":
      return release
        .readLabel(labels, name)
        .split(",")
        .map((address: string) => address.trim());
    case "weft.slot-ip.NETWORK":
      return release.parseAddressList(text);
    case "weft.devices":
    case "weft.privileged":
    case "weft.pid":
      return release.parseHostAccess(labels);
    case "weft.policy":
    case "weft.policy.router":
      return release.readPolicy(labels);
    case "weft.start-after":
      return release.awaitedBy({ annotations: { labels } });
    case "weft.backup.exclude":
      return ["/a", "/b"].map((target) => release.isLeftOut(labels, { target }));
    case "weft.http.cert":
      return release.isCertificate(create(SecretSchema, { spec: { annotations: { labels } } })) ? "yes" : "no";
    default: {
      // 0.8.0 has some truth values as words.
      const value = release.readLabel(labels, name);
      return typeof value === "boolean" ? String(value) : value;
    }
  }
}

/** The labels that the API stores for those of a request. @throws if it refuses them. */
function store(labels: Labels, object: LabelledObject, stored: Labels = {}): Labels {
  if (object === "container") return labels;
  if (object === "network") return parseNetwork({ Name: "net", Labels: labels }, 48).labels;
  const specOf = (all: Labels) => create(ServiceSpecSchema, { annotations: { labels: all } });
  const spec =
    object === "service"
      ? acceptServiceLabels(specOf(labels), specOf(stored))
      : acceptLabels(specOf(labels), { object, stored: specOf(stored) });
  return spec.annotations?.labels ?? {};
}

function labelSettings(release: Release): readonly Setting[] {
  return Object.entries<Label>(release.labelTable).flatMap(([name, label]) =>
    label.on.map((object) => ({
      name: `label ${name} on a ${object}`,
      spellings: spellingsOfLabel(name, label),
      outcomeOf: (text: string) =>
        attempt(() => {
          const labels = store({ [name]: text }, object);
          const isReported = release.findInvalidLabels(labels, object).length > 0;
          return { effect: effectOfLabel(release, name, labels), isReported };
        }),
    })),
  );
}

function optionSettings(release: Release): readonly Setting[] {
  const readers = {
    "weft.multicast": release.hasMulticast,
    "weft.direct": release.hasDirectPath,
    "weft.source-guard": (spec: unknown) => release.hasSourceGuard(spec, {}),
    "weft.connect-host": release.connectsHost,
  };
  return Object.entries(readers).map(([name, read]) => ({
    name: `option ${name}`,
    spellings: truthValues,
    outcomeOf: (text: string) =>
      attempt(() => {
        const spec = release.parseNetwork({ Name: "net", Driver: "overlay", Options: { [name]: text } }, 48);
        release.checkOverlaySwitches(spec);
        release.checkSourceGuardOption(spec);
        release.checkConnectHostValue(spec);
        return { effect: read(spec), isReported: false };
      }),
  }));
}

function spellingsOfFlag(name: string, { value, takes, about }: NonNullable<Command["options"]>[string]) {
  const list = flagLists.get(name);
  if (value === undefined) return truthValues;
  if (list !== undefined && value !== "PROGRAM") return [list];
  if (name === "keep") return [["7", ...days] as const];
  if (name === "seconds" || about.includes("each transfer")) return [["20", "20s", "20 sec"] as const];
  const isShort = name === "max-pause" || about.includes("up to 5 minutes");
  if (value === "DURATION") return isShort ? [minutes] : [minutes, days];
  if (value === "TIME") return [["2m", "2min", "2 minutes"] as const, days];
  if (value === "PORT") return [/UDP/.test(about) ? (["8080", " 8080 "] as const) : port];
  const words = /^\w+(?: or \w+)+$/.test(takes?.expected ?? "") ? takes?.expected.split(" or ") : [];
  return words?.map(wordSpellings) ?? [];
}

function flagSettings(release: Release): readonly Setting[] {
  const commands: readonly Command[] = release.commands;
  const forOperators = commands.filter((command) => release.whyUnavailable(command, "package") === undefined);
  return forOperators.flatMap((command) =>
    Object.entries(command.options ?? {}).map(([name, option]) => {
      // The rules for combining options are not the subject here.
      const alone = { ...command, takes: [], options: { [name]: { ...option, requires: [], isRequired: false } } };
      const outcomeOf = (text: string) =>
        attempt(() => {
          const isSwitch = option.value === undefined;
          const word = isSwitch && text === "true" ? `--${name}` : `--${name}=${text}`;
          const given = release.parseArguments(alone, [word], () => {});
          const effect = isSwitch ? given.has(name) : given.value(name);
          const isDuration = option.value === "DURATION" || option.value === "TIME";
          return { effect: isDuration ? millisecondsOf(effect) : effect, isReported: false };
        });
      const kind = option.value === undefined ? "switch" : "flag";
      return { name: `${kind} weft ${command.name} --${name}`, spellings: spellingsOfFlag(name, option), outcomeOf };
    }),
  );
}

/** Reads the durations that commands get: Go's, and days. */
function millisecondsOf(text: string): number {
  const sizes = new Map(Object.entries({ ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }));
  const parts = [...text.matchAll(/([\d.]+)(ms|[smhd])/g)];
  return parts.reduce((sum, [, count, unit = ""]) => sum + Number(count) * (sizes.get(unit) ?? Number.NaN), 0);
}

function keySettings(release: Release): readonly Setting[] {
  const outcomeOf = (text: string) => {
    const output = JSON.stringify({ name: "shop", "x-weft-volumes": text });
    const { volumePlacement, refusals } = release.parseProject({ resolved: output, unresolved: output });
    return { effect: volumePlacement, isReported: refusals.length > 0 };
  };
  return [{ name: "key x-weft-volumes", spellings: ["together", "apart"].map(wordSpellings), outcomeOf }];
}

type Verdict = "understood" | "reported" | "misread";

/** The verdict on each spelling, by `setting=text`. */
function survey(release: Release): ReadonlyMap<string, Verdict> {
  const settings = [labelSettings, optionSettings, flagSettings, keySettings].flatMap((list) => list(release));
  const verdicts = new Map<string, Verdict>();
  for (const { name, spellings, outcomeOf } of settings) {
    for (const [manual, ...usual] of spellings) {
      const expected = outcomeOf(manual);
      for (const text of usual) {
        const { effect, isReported } = outcomeOf(text);
        const isLikeTrue = manual === "false" && isDeepStrictEqual(effect, outcomeOf("true").effect);
        const isSame = isDeepStrictEqual(effect, expected.effect) && !isLikeTrue;
        const verdict = isReported ? "reported" : isSame ? "understood" : "misread";
        verdicts.set(`${name}=${JSON.stringify(text)}`, verdict);
      }
    }
  }
  return verdicts;
}

function countsOf(verdicts: ReadonlyMap<string, Verdict>): string {
  const groups = Map.groupBy(verdicts, ([typed, verdict]) => `${typed.split(" ")[0]} ${verdict}`);
  return [...groups]
    .map(([group, members]) => `${group}: ${members.length}`)
    .sort((a, b) => a.localeCompare(b))
    .join(", ");
}

const now = await load(home, [
  "clients/cli/command-list",
  "core/network/labels/policy",
  "core/network/labels/settings",
  "lib/base/labels/port-addresses",
]);
const before = await loadRelease();

async function loadRelease() {
  using tree = await unpackRelease("65f3210c");
  return await load(tree.path, ["core/network/policy/labels", "core/network/label-settings"]);
}

test("each usual spelling means what a person would think", (t) => {
  const verdicts = survey(now);
  t.diagnostic(countsOf(verdicts));
  assert.ok(verdicts.size > 2000);
  assert.deepEqual(
    [...verdicts].filter(([, verdict]) => verdict !== "understood"),
    [],
  );
});

const words = ["t", "F", "enable", "Disable", "shared", "auto", "Label:zone", "label:", "Cookie:a", "ignored:yes", ""];
const amounts = [
  "1y",
  "1 year",
  "365d",
  "31536000",
  "2w",
  "2M",
  "1H",
  "90 Seconds",
  "80/TCP",
  "500 - 599 404",
  "10/Min",
];
const separators = fc.constantFrom(",", ", ", " ", "\n", " - ");

/** The usual spellings of this label and of all others, and joined ones in any case. */
async function textsFor(name: string, label: Label): Promise<readonly string[]> {
  const own = [...spellingsOfLabel(name, label).flat(), ...label.examples];
  const plain = [...own, ...[...truthValues, minutes, days, port].flat(), ...words, ...amounts];
  const cased = fc.mixedCase(fc.constantFrom(...own, ...words));
  const joined = fc.tuple(fc.constantFrom(...own), separators, fc.constantFrom(...own, "")).map((all) => all.join(""));
  return [...new Set([...plain, ...(await fc.sample(fc.oneof(cased, joined), { seed: 172, numRuns: 60 }))])];
}

const passwordLabels = ["weft.http.users", "weft.http.auth"] as const;

/** 0.8.0 refuses such a value, or takes it for the name of a secret or service. */
function liftsOnlyNow(labels: Labels): boolean {
  const hasOpenEntry = publishEntries.parse(labels[publishOnLabel] ?? "")?.some(({ range }) => range === "any");
  const liftable = ["weft.address", "weft.egress", ...passwordLabels] as const;
  return hasOpenEntry || liftable.some((name) => isLifted(labels, name));
}

test("a stored word for off takes no password away", () => {
  for (const name of passwordLabels) {
    for (const text of ["off", ...truthValues.flat()]) {
      assert.ok(!isLifted(migrateLabels({ [name]: text }, "service"), name), `${name}=${text}`);
    }
  }
});

const labelCases: { name: string; object: LabelledObject; text: string }[] = [];
for (const [name, label] of Object.entries<Label>(before.labelTable)) {
  // The label of a year's defaults has no successor.
  if (name === "weft.defaults") continue;
  const texts = (await textsFor(name, label)).filter((text) => !liftsOnlyNow({ [name]: text }));
  labelCases.push(...label.on.flatMap((object) => texts.map((text) => ({ name, object, text }))));
}

/** Describes a label's effect in a release, and whether a wrong value stops a route or a request. */
function meaningIn(release: Release, labels: Labels, { name, object }: { name: string; object: LabelledObject }) {
  const present = before.labelTable[name].replacedBy ?? name;
  const { effect } = attempt(() => ({ effect: effectOfLabel(release, present, labels), isReported: false }));
  if (effect === "refused") return effect;

  const invalid: readonly Pick<Label, "ifInvalid">[] = release.findInvalidLabels(labels, object);
  const stops = invalid.map(({ ifInvalid }) => ifInvalid).filter((kind) => kind !== "ignored");
  // A list's entry with white space in it names nothing, and neither does the migrated one with plus signs.
  const text = JSON.stringify([effect, stops], (_key, value) =>
    typeof value === "string" ? value.trim().replace(/[\s+]+/g, " ") : value,
  );
  return text.replace(/ ?, ?/g, ",");
}

test("after its migration, a stored label has the effect that it had in 0.8.0", (t) => {
  let gained = 0;
  for (const { text, ...place } of labelCases) {
    const stored = { [place.name]: text };
    const migrated = migrateLabels(stored, place.object);
    const about = `${JSON.stringify(stored)} on a ${place.object} becomes ${JSON.stringify(migrated)}`;
    const expected = meaningIn(before, stored, place);
    assert.equal(meaningIn(now, migrated, place), expected, about);
    assert.deepEqual(migrateLabels(migrated, place.object), migrated, about);
    // An update of anything else sends the stored labels back.
    assert.deepEqual(store(migrated, place.object, migrated), migrated, about);

    if (meaningIn(now, stored, place) !== expected) gained++;
  }
  t.diagnostic(`${labelCases.length} labels, of which ${gained} would change their effect without the migration`);
  assert.ok(gained > 0);
});

test("a label that 0.8.0 reads is not changed, and one that is typed now is stored so that no migration changes it", () => {
  for (const { text, ...place } of labelCases.filter(({ name }) => Object.hasOwn(now.labelTable, name))) {
    const typed = { [place.name]: text };
    const about = `${JSON.stringify(typed)} on a ${place.object}`;
    const spelt = spellLabels(typed, place.object);
    assert.equal(meaningIn(now, spelt, place), meaningIn(now, typed, place), about);
    assert.deepEqual(migrateLabels(spelt, place.object), spelt, about);

    const [valueBefore, valueNow] = [before, now].map(({ labelTable }) => labelTable[place.name].grammar.parse(text));
    const isCheckedByTable = !place.name.startsWith("weft.policy");
    if (isCheckedByTable && isDeepStrictEqual(valueBefore, valueNow)) assert.deepEqual(spelt, typed, about);
  }
});

test("after its migration, a stored option of a network has the effect that it had in 0.8.0", () => {
  const effectIn = (release: Release, options: Labels) =>
    ["hasMulticast", "multicastChoiceOf", "hasDirectPath", "hasSourceGuard", "connectsHost"].map((reader) =>
      release[reader]({ driver: "overlay", options }, {}),
    );
  for (const name of ["weft.multicast", "weft.direct", "weft.source-guard", "weft.connect-host"]) {
    for (const text of [...truthValues.flat(), ...words, "192.0.2.1"]) {
      const stored = { [name]: text };
      assert.deepEqual(effectIn(now, migrateNetworkOptions(stored)), effectIn(before, stored), `${name}=${text}`);
      const { options } = parseNetwork({ Name: "net", Options: stored }, 48);
      assert.deepEqual(effectIn(now, options), effectIn(now, stored), `${name}=${text}`);
    }
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { releaseLabels } from "../../../lib/base/labels/release.ts";
import { expiredReleases } from "../../../lib/release-records/mod.ts";
import { volumeImagesOf } from "../folders/folder-users.ts";
import type { StoredFile } from "../observe/docker-api.ts";
import { withPlacement } from "../plan/placement.ts";
import { planChanges, specFor } from "../plan/plan.ts";
import { selectServices } from "../plan/selection.ts";
import { planUnmounts } from "../plan/unmounts.ts";
import { mountsOf, type Stack, withContentImage, withMounts } from "../stack/model.ts";
import { stackOf, swarmOf } from "../testing.ts";
import {
  chooseRelease,
  encodeRelease,
  releaseContentOf,
  releasesIn,
  stackOfRelease,
  withRollbackObjection,
} from "./releases.ts";

const platform = { Architecture: "amd64", OS: "linux" };
const project = (version: string, more = {}) =>
  stackOf({
    services: { db: { image: `db:${version}`, ...more }, web: { build: {}, environment: { VERSION: version } } },
    volumes: { data: { name: "shop_data" } },
    secrets: { key: { name: "key", content: "hunter2" } },
  });

function record(
  whole: Stack,
  number: number,
  { earlier = [] as StoredFile[], only = "", isDeployed = true, running = 1 } = {},
) {
  const stack = selectServices(whole, only === "" ? undefined : new Set([only]));
  const imagesOf = ({ services }: Stack, version: number) =>
    new Map(services.map(({ name }) => [name, { reference: `${name}@${name}${version}`, platform }]));
  const images = imagesOf(stack, number);
  const services = whole.services.map((one) => ({
    ID: one.name,
    Version: { Index: 1 },
    Spec: specFor(one, { swarm: swarmOf(), images: imagesOf(whole, running) }),
  }));
  const swarm = { ...swarmOf(), services, files: { secret: [], config: earlier } };
  const origin = { by: "ann", commit: "1a2b3c4", note: "" };
  const Spec = encodeRelease(releaseContentOf(whole, { stack, images, swarm }), { number, origin });
  return {
    ID: String(number),
    Spec: { ...Spec, Labels: { ...Spec.Labels, [releaseLabels.deployed]: String(isDeployed) } },
  };
}

const history = (states: string) =>
  releasesIn(
    [...states].map((state, at) => record(project("1"), at + 1, { isDeployed: state === "+" })),
    "shop",
  );
const restored = (config: StoredFile, swarm = swarmOf()) =>
  stackOfRelease(chooseRelease(releasesIn([config], "shop"), Number(config.ID)).content, swarm);

test("a stored release plans the same as its project", () => {
  const plan = (stack: Stack) => planChanges({ stack, images: new Map(), shouldPrune: true }, swarmOf(project("2")));
  assert.deepEqual(plan(restored(record(project("1"), 1))), plan(project("1")));
  assert.deepEqual(plan(restored(record(project("2"), 1))), []);
});

test("a release stores the subnets that it removes", () => {
  const content = history("+")[0]?.content;
  assert.ok(content);
  const record = { number: 2, origin: { by: "", commit: "", note: "" }, leavingSubnets: ["10.1.0.0/24"] };
  const [stored] = releasesIn([{ ID: "2", Spec: encodeRelease(content, record) }], content.stack.name);
  assert.deepEqual(stored?.leavingSubnets, record.leavingSubnets);
});

test("a release of one service has the others of the release before, and names the built images", () => {
  const partial = record(project("2"), 2, { earlier: [record(project("1"), 1)], only: "web" });
  assert.deepEqual(
    restored(partial).services.map(({ image }) => image.name),
    ["db:1", "shop-web"],
  );
  const labels = new Map(Object.entries(partial.Spec.Labels));
  assert.deepEqual([labels.get("weft.release.images"), labels.get("weft.release.built")], ["db1,web2", "web2"]);
  assert.deepEqual(restored(record(project("2"), 1, { only: "web" })).inactive, ["shop_db"]);
});

test("a release of one service does not claim an image that another has left behind", () => {
  const partial = restored(record(project("2"), 3, { earlier: [record(project("1"), 1)], only: "web", running: 2 }));
  assert.deepEqual([partial.services.map(({ name }) => name), partial.inactive], [["web"], ["shop_db"]]);
});

test("a release of one service has one image for a folder that it shares", () => {
  const app = { image: "a", volumes: [{ type: "bind", source: "./data", target: "/d" }] };
  const stack = stackOf(
    { services: { job: app, web: app } },
    { "/project/data": { kind: "large", isDirectory: true } },
  );
  const filled = (image: string) => ({
    ...stack,
    services: stack.services.map((one) => {
      const mounts = mountsOf(one.spec.TaskTemplate).map((mount) => withContentImage(mount, image));
      return { ...one, spec: withMounts(one.spec, mounts) };
    }),
  });
  const { services } = restored(record(filled("new"), 2, { earlier: [record(filled("old"), 1)], only: "web" }));
  assert.deepEqual(
    services.flatMap(({ spec }) => [...volumeImagesOf(spec).values()]),
    ["new", "new"],
  );
});

test("five complete releases and the newest stay", () => {
  const expired = (states: string) => expiredReleases(history(states)).map(({ number }) => number);
  assert.deepEqual([expired("+++++-"), expired("++++++"), expired("+---"), expired("+-+")], [[], [1], [2, 3], [2]]);
});

test("a rollback goes to the last complete release before the newest", () => {
  assert.deepEqual(
    ["++", "++-", "+-+"].map((states) => chooseRelease(history(states), undefined).number),
    [1, 2, 1],
  );
  assert.throws(() => chooseRelease(history("+"), undefined), /no earlier release/);
  assert.throws(() => chooseRelease(history("+-"), 2), /no complete release 2; found 1/);
});

test("a damaged record keeps its number, and those of other stacks do not count", () => {
  const { Spec } = record(project("1"), 3);
  const configs = [{ ID: "3", Spec: { ...Spec, Data: "AAAA" } }];
  assert.deepEqual(
    releasesIn(configs, "shop").map(({ number, content }) => [number, content]),
    [[3, undefined]],
  );
  assert.deepEqual(releasesIn(configs, "blog"), []);
});

test("a release has no secret's data, and is refused without the secret", () => {
  const whole = project("1", { secrets: [{ source: "key" }] });
  const stack = restored(record(whole, 1));
  assert.doesNotMatch(JSON.stringify(stack), new RegExp(`hunter2|${btoa("hunter2")}`));
  assert.deepEqual(
    stack.refusals.map(({ key }) => key),
    ["secrets"],
  );
  assert.deepEqual(restored(record(whole, 1), swarmOf(whole)).refusals, []);
});

test("a rollback to a release without a volume needs a confirmation", () => {
  const swarm = swarmOf(project("2", { volumes: [{ type: "volume", source: "data", target: "/data" }] }));
  const plan = { stack: restored(record(project("1"), 1)), images: new Map(), shouldPrune: false };
  const unmounts = planUnmounts(
    { ...plan, changes: planChanges(plan, swarm) },
    { ...plan, swarm, containers: new Map() },
  );
  assert.deepEqual(
    unmounts.map(withRollbackObjection).map(({ path, objection }) => [path, Boolean(objection)]),
    [["/data", true]],
  );
});

test("a removed service returns to the node of its host path, whichever manager is asked", () => {
  const whole = project("1", { volumes: [{ type: "bind", source: "/srv", target: "/srv" }] });
  const swarm = swarmOf();
  const content = releaseContentOf(whole, { stack: withPlacement(whole, swarm), images: new Map(), swarm });
  const other = { ...swarm, manager: { id: "other", address: "" } };
  const [db] = withPlacement(stackOfRelease(content, other), other).services;
  assert.deepEqual(db?.spec.TaskTemplate.Placement?.Constraints, ["node.id==manager"]);
});

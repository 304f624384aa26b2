import assert from "node:assert/strict";
import { test } from "node:test";
import { stackLabel } from "../../../lib/base/labels/stack.ts";
import { TaskState } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { addressClaim, virtualIpsOf } from "../../shared/state/claims.ts";
import { Swarm } from "../scheduler/testing.ts";
import { passOnVirtualIps } from "./former-virtual-ips.ts";

interface Member {
  readonly name: string;
  readonly aliases?: readonly string[];
  readonly stack?: string;
  readonly network?: string;
}

const api: Member = { name: "shop_api", aliases: ["api", "admin"], stack: "shop" };
const heir: Member = { name: "shop_backend", aliases: ["backend", "api"], stack: "shop" };
const apiAddress = "10.0.0.2/24";

/** A swarm with the service `api`, and a task that may have resolved it. */
async function open(): Promise<Swarm> {
  const swarm = await Swarm.open();
  await swarm.network("net");
  await swarm.network("other");
  await swarm.node("node", { description: { weftVersion: "0.9.0" } });
  await add(swarm, api);
  await add(swarm, { name: "caller" });
  await swarm.tasks("caller", [1]);
  await swarm.settle();
  return swarm;
}

async function add(swarm: Swarm, { name, aliases = [], stack, network = "net" }: Member): Promise<void> {
  const annotations = { name, labels: stack === undefined ? {} : { [stackLabel]: stack } };
  await swarm.service(name, { annotations, task: { networks: [{ target: network, aliases: [...aliases] }] } });
  await swarm.settle();
}

async function remove(swarm: Swarm, { name }: Member): Promise<void> {
  await swarm.objects.write((draft) => {
    const removed = draft.get("service", name) ?? assert.fail(name);
    draft.delete("service", name);
    passOnVirtualIps(draft, removed);
  });
  await swarm.settle();
}

function ownersOfApiAddress({ objects }: Swarm): readonly string[] {
  const hasIt = objects.list("service").filter((one) => virtualIpsOf(one).some(({ addr }) => addr === apiAddress));
  return hasIt.map(({ id }) => id);
}

const cases: readonly (readonly [string, readonly Member[], readonly string[]])[] = [
  ["has its short name", [heir], [heir.name]],
  ["has its full name", [{ ...heir, aliases: ["shop_api"] }], [heir.name]],
  ["only shares an alias", [{ ...heir, aliases: ["admin"] }], []],
  ["is of another stack", [{ ...heir, stack: "blog" }], []],
  ["is on another network", [{ ...heir, network: "other" }], []],
  ["lacks a name that a third one has", [{ name: "shop_panel", aliases: ["admin"], stack: "shop" }, heir], []],
];

for (const [what, members, owners] of cases) {
  for (const order of ["before", "after"]) {
    const verdict = owners.length > 0 ? "gets" : "does not get";
    test(`a service that is made ${order} a removal ${verdict} the virtual IP if it ${what}`, async () => {
      using swarm = await open();
      if (order === "after") await remove(swarm, api);
      for (const member of members) await add(swarm, member);
      if (order === "before") await remove(swarm, api);
      assert.deepEqual(ownersOfApiAddress(swarm), owners);
    });
  }
}

test("an inherited address passes on with the name, and ends with the last task that may have resolved it", async () => {
  using swarm = await open();
  await add(swarm, heir);
  await remove(swarm, api);
  await add(swarm, { name: "shop_third", aliases: ["api"], stack: "shop" });
  await remove(swarm, heir);
  assert.deepEqual(ownersOfApiAddress(swarm), ["shop_third"]);

  await swarm.tasks("caller", [2]);
  await swarm.settle();
  await swarm.setState("caller.1", TaskState.SHUTDOWN);
  await swarm.settle();
  assert.deepEqual(swarm.objects.holdersOf(addressClaim("net", "10.0.0.2")), []);
});

test("an inherited address ends when the service loses the alias", async () => {
  using swarm = await open();
  await add(swarm, heir);
  await remove(swarm, api);
  await swarm.objects.write((draft) => {
    const service = structuredClone(draft.get("service", heir.name) ?? assert.fail());
    service.spec?.task?.networks[0]?.aliases.pop();
    draft.put("service", service);
  });
  await swarm.settle();
  assert.deepEqual(ownersOfApiAddress(swarm), []);
});

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { create } from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { systemClock } from "../../../lib/base/clock.ts";
import { aesSeal, MemoryStore } from "../../../lib/store/mod.ts";
import { type Service, ServiceSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { PortConfig_Protocol } from "../../../lib/wire/gen/swarm_types_pb.ts";
import { claimsOf, ingressPortClaim } from "./claims.ts";
import type { Draft } from "./draft.ts";
import { ObjectStore } from "./objects.ts";

function open(): Promise<ObjectStore> {
  return ObjectStore.load({ store: new MemoryStore(), seal: aesSeal(new Uint8Array(32)), clock: systemClock });
}

function service(id: string, ports: readonly number[]): Service {
  return create(ServiceSchema, { id, endpoint: { ports: ports.map((publishedPort) => ({ publishedPort })) } });
}

function claimOf(port: number) {
  return ingressPortClaim(PortConfig_Protocol.TCP, port);
}

describe("a draft's claims", () => {
  it("are those of its objects, after any edits in this write, in its batch and before it", async () => {
    const ports = [1, 2, 3];
    const edit = fc.record({ id: fc.constantFrom("a", "b", "c"), ports: fc.option(fc.subarray(ports)) });
    const batches = fc.array(fc.array(fc.array(edit, { maxLength: 4 }), { maxLength: 3 }), { maxLength: 3 });

    function check(draft: Draft): void {
      for (const claim of ports.map(claimOf)) {
        const holding = draft.list("service").filter((one) => claimsOf("service", one).includes(claim));
        const found = draft.holdersOf(claim).map(({ id }) => id);
        assert.deepEqual(found.sort(), holding.map(({ id }) => id).sort());
        assert.equal(draft.isClaimed(claim), holding.length > 0);
      }
    }

    const property = fc.property(batches, async (all) => {
      const objects = await open();
      for (const batch of all) {
        const writes = batch.map((edits) =>
          objects.write((draft) => {
            for (const { id, ports } of edits) {
              if (ports === null) draft.delete("service", id);
              else draft.put("service", service(id, ports));
              check(draft);
            }
          }),
        );
        await Promise.all(writes);
      }
    });
    await fc.assert(property, { seed: 1 });
  });

  it("are found without reading their holders", async () => {
    const objects = await open();
    const ports = Array.from({ length: 100 }, (_, index) => index + 1);
    const { endpoint, ...rest } = service("a", ports);
    let reads = 0;
    const counting = new Proxy(endpoint ?? {}, {
      get(target, key) {
        reads += 1;
        return Reflect.get(target, key);
      },
    });
    await objects.write((draft) => draft.put("service", Object.assign(rest, { endpoint: counting }) as Service));

    reads = 0;
    const held = objects.preview((draft) => ports.filter((port) => draft.holdersOf(claimOf(port)).length === 1));
    assert.deepEqual({ held, reads }, { held: ports, reads: 0 });
  });
});

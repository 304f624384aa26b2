// The elements that the mesh's table takes over from the one that the previous weftd has left in the kernel. Pure.
import { type NftElement, withRoundRobin } from "../../kernel/mod.ts";
import { joined } from "../firewall/host-table.ts";
import { portOfKey } from "./mesh-port.ts";
import { poolId } from "./pools.ts";

export function inheritElements(listed: readonly NftElement[]): readonly NftElement[] {
  const hasPools = !listed.some(({ set }) => set === "learntPorts");
  return withCounters(hasPools ? listed : listed.flatMap(withOwnPool));
}

/** Gives the pools their counters again, which a listing does not show. */
function withCounters(listed: readonly NftElement[]): readonly NftElement[] {
  const buckets = listed.filter(({ set }) => set === "learntSlots");
  const bucketsByPool = Map.groupBy(buckets, ({ key }) => key.split(" . ")[0]);

  return listed.map((element) => {
    const isRoundRobin = element.set === "learntTurns" && /^\w+ (lead|turn)/.test(element.value ?? "");
    if (!isRoundRobin) return element;
    return withRoundRobin(element, { count: bucketsByPool.get(element.key)?.length ?? 1, field: "mark" });
  });
}

/** Up to 0.8.0 all elements were for one port, and `learntPorts` had its verdict. Each such port becomes a pool. */
function withOwnPool(element: NftElement): readonly NftElement[] {
  const parts = element.key.split(" . ");
  switch (element.set) {
    case "learntTurns":
      return [];
    case "learntPorts": {
      const pool = poolOf(parts);
      const turn = element.value === "goto stay" ? "jump stay" : (element.value ?? "drop");
      return [
        { ...element, set: "learntPools", value: pool },
        { ...element, set: "learntTurns", key: pool, value: turn },
      ];
    }
    case "learntSlots":
      return [{ ...element, key: joined(poolOf(parts), ...parts.slice(2)) }];
    case "learntKeeping":
      return [{ ...element, key: joined(poolOf(parts.slice(1)), ...parts.slice(0, 1)) }];
    case "learntNear":
      return [{ ...element, key: joined(...parts.slice(0, 1), ...parts.slice(3)) }];
    default:
      return [element];
  }
}

function poolOf([protocol, port]: readonly string[]): string {
  return poolId(portOfKey(`${protocol} ${port}`));
}

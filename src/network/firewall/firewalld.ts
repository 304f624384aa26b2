// Everything that Weft has to do with firewalld. Since version 2.2 it owns its nftables table, so it refuses the rule
// that other firewalls get (forward-rule.ts). A zone with our bridges and a policy that leads to it take the rule's
// place, as with Docker. firewalld forgets interfaces when it reloads or restarts; both change its table, which
// forward-rule-reconciler.ts watches.
import { EngineError, messageOf } from "../../base/errors.ts";
import type { ForeignChains } from "../../kernel/mod.ts";
import { firewalldChain, type Refusal } from "./forward-rule.ts";

const zone = "weft";
const policy = "weft-forwarding";
const zoneSettings = { short: "Weft", description: "Bridges of Weft's containers", target: "ACCEPT" };
const policySettings = {
  short: "Weft forwarding",
  description: "From anywhere to Weft's containers. Weft's own tables decide what may pass.",
  target: "ACCEPT",
  ingress_zones: ["ANY"],
  egress_zones: [zone],
};

type Tables = Pick<ForeignChains, "isOwned"> | undefined;

/** Whether a firewalld looks after this network namespace and takes no rules from others. */
export async function isFirewalldOwner(tables: Tables): Promise<boolean> {
  return (await tables?.isOwned(firewalldChain)) === true;
}

/**
 * Lets packets to and from exactly these bridges pass. Idempotent. The first time on a host, firewalld has to reload.
 * Costs one read of nftables where no firewalld owns its table.
 */
export async function admitBridges(
  tables: Tables,
  bridges: readonly string[],
  signal: AbortSignal,
): Promise<readonly Refusal[]> {
  try {
    if (await isFirewalldOwner(tables)) await ensureZone(bridges, signal);
    return [];
  } catch (error) {
    signal.throwIfAborted();
    const remedy =
      "start the system's D-Bus, or set NftablesTableOwner=no in /etc/firewalld/firewalld.conf and restart firewalld";
    return [{ firewall: "firewalld", reason: messageOf(error), remedy }];
  }
}

/** Whether firewalld lets containers' packets pass, by our zone. */
export async function hasZone(tables: Tables, signal: AbortSignal): Promise<boolean> {
  if (!(await isFirewalldOwner(tables))) return false;
  try {
    await using firewalld = await openFirewalld(signal);
    return await isZoneKnown(firewalld);
  } catch (error) {
    if (error instanceof EngineError) return false;
    throw error;
  }
}

/**
 * Removes our zone. Idempotent. The running firewalld keeps the empty zone until it reloads: that is not worth the loss
 * of others' runtime rules. @throws {EngineError}
 */
export async function removeZone(tables: Tables, signal: AbortSignal): Promise<void> {
  if (!(await isFirewalldOwner(tables))) return;
  await using firewalld = await openFirewalld(signal);
  if (await isZoneKnown(firewalld)) await bindExactly([], firewalld);
  const [policies, zones] = [await firewalld.stored("getPolicyNames"), await firewalld.stored("getZoneNames")];
  if (policies.includes(policy)) await firewalld.forget("policy", policy);
  if (zones.includes(zone)) await firewalld.forget("zone", zone);
}

async function ensureZone(bridges: readonly string[], signal: AbortSignal): Promise<void> {
  await using firewalld = await openFirewalld(signal);
  if (!(await isZoneKnown(firewalld))) await declareZone(firewalld);
  await bindExactly(bridges, firewalld);
}

async function bindExactly(bridges: readonly string[], firewalld: Firewalld): Promise<void> {
  const bound = await firewalld.call<readonly string[]>("zone", "getInterfaces", "s", zone);
  for (const name of bridges) {
    if (!bound.includes(name)) await firewalld.call("zone", "changeZoneOfInterface", "ss", zone, name);
  }
  for (const name of bound) {
    if (!bridges.includes(name)) await firewalld.call("zone", "removeInterface", "ss", zone, name);
  }
}

async function isZoneKnown(firewalld: Firewalld): Promise<boolean> {
  const zones = await firewalld.call<readonly string[]>("zone", "getZones");
  return zones.includes(zone) && (await firewalld.call<readonly string[]>("policy", "getPolicies")).includes(policy);
}

/** Makes sure that our zone and policy exist. firewalld reads new ones only when it reloads. */
async function declareZone(firewalld: Firewalld): Promise<void> {
  const [zones, policies] = [await firewalld.stored("getZoneNames"), await firewalld.stored("getPolicyNames")];
  if (zones.includes(zone) && policies.includes(policy)) {
    // Reloading here could go on for ever: the reload is a change, after which we check again.
    throw new EngineError(
      "unavailable",
      `it has the zone ${zone} on disk but does not use it; run firewall-cmd --reload`,
    );
  }
  if (!zones.includes(zone)) await firewalld.call("config", "addZone2", "sa{sv}", zone, zoneSettings);
  if (!policies.includes(policy)) await firewalld.call("config", "addPolicy", "sa{sv}", policy, policySettings);
  await firewalld.call("", "reload");
}

const service = "org.fedoraproject.FirewallD1";
const root = "/org/fedoraproject/FirewallD1";
/** D-Bus's flag NO_AUTO_START, so that a stopped firewalld stays stopped. */
const noAutoStart = 2;
/** The limit for one call. firewalld answers one call after the other, and none while it starts or reloads. */
const timeout = 20_000;

interface Firewalld extends AsyncDisposable {
  /** Calls a method of one of firewalld's interfaces ("" is the main one). @throws {EngineError} */
  call<T>(
    part: "" | "zone" | "policy" | "config",
    method: string,
    signature?: string,
    ...values: unknown[]
  ): Promise<T>;
  /** The names in firewalld's permanent configuration. */
  stored(method: "getZoneNames" | "getPolicyNames"): Promise<readonly string[]>;
  /** Removes a zone or policy from the permanent configuration. */
  forget(kind: "zone" | "policy", name: string): Promise<void>;
}

/** Connects on the system bus, or on the one that DBUS_SYSTEM_BUS_ADDRESS names. */
async function openFirewalld(signal: AbortSignal): Promise<Firewalld> {
  // This package is only loaded here, because most hosts need none of it.
  const { systemBus } = await import("dbus-native");
  const bus = systemBus();
  // An error of the connection also reaches the calls that wait for it, so it is ignored here.
  bus.connection.on("error", () => {});
  const invoke = async <T>(path: string, part: string, member: string, signature: string, body: readonly unknown[]) => {
    const target = { destination: service, path, interface: part === "" ? service : `${service}.${part}`, member };
    const values = signature === "" ? {} : { signature, body: [...body] };
    try {
      return await bus.invoke<T>({ ...target, ...values, flags: noAutoStart }, { signal, timeout });
    } catch (error) {
      signal.throwIfAborted();
      // A call that waited for the connection has the reason as its cause.
      const reason = messageOf(error instanceof Error ? (error.cause ?? error) : error);
      throw new EngineError("unavailable", `cannot call ${member} of firewalld: ${reason}`, { cause: error });
    }
  };
  const call: Firewalld["call"] = (part, method, signature = "", ...values) =>
    invoke(part === "config" ? `${root}/config` : root, part, method, signature, values);
  return {
    call,
    stored: (method) => call("config", method),
    async forget(kind, name) {
      const path = await call<string>("config", kind === "zone" ? "getZoneByName" : "getPolicyByName", "s", name);
      await invoke(path, `config.${kind}`, "remove", "", []);
    },
    [Symbol.asyncDispose]: () => bus.close(),
  };
}

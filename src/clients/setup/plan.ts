// Plans what is missing. The order of the steps lets a later run finish the same swarm after any of them. Pure.
import { nameOfApiNode } from "../../lib/base/api-node.ts";
import { invariant } from "../../lib/base/errors.ts";
import { shell } from "../../lib/base/foreign-text.ts";
import { type Cidr, type IpAddress, tryParseIp } from "../../lib/base/ip.ts";
import { needsTunnels } from "../../lib/base/needs-tunnels.ts";
import { shownUrl } from "../../lib/base/shown-url.ts";
import { compareVersions } from "../../lib/base/versions.ts";
import { chooseAddressPool, poolWarningsOf } from "./address-pool.ts";
import { chooseAddresses, swarmAddressOf } from "./addresses.ts";
import { isDataPathOnly, planMissingLabel } from "./data-path.ts";
import { outgoingWarningOf, unevenFirewallWarningOf } from "./firewall-rules.ts";
import { defaultPorts, type Host, type HttpSettings, type Member, type Step, type SwarmPorts } from "./model.ts";
import { planPublicAddresses } from "./public-address.ts";
import { nodeOf, type Observed, refusal, refusalOf } from "./refusals.ts";

export interface Wanted {
  /** Undefined leaves HTTP routing as it is. */
  readonly http: HttpSettings | undefined;
  /** Whether packages of the installed version count as newer. */
  readonly shouldReinstall: boolean;
  /** The range of a new swarm's overlay networks, if the user has chosen it. */
  readonly pool?: Cidr | undefined;
}

export interface Plan {
  readonly steps: readonly Step[];
  readonly notes: readonly string[];
  /** The named hosts that are managers after the steps, as `ssh://USER@HOST`. */
  readonly managers: readonly string[];
  /** The risks that remain after the steps. */
  readonly warnings: readonly string[];
}

const managerCount = 3;

/** A host without a running weftd cannot be observed, so `--reinstall` applies these steps before it plans the rest. */
export function planRepairs(hosts: readonly Host[]): readonly Step[] {
  return hosts.filter(({ engine }) => engine.kind === "stopped").map((host) => ({ kind: "repair", host }));
}

/** @throws {EngineError} `conflict` with each host that cannot be set up. */
export function planSetup(observed: Observed, wanted: Wanted): Plan {
  const { hosts, swarm } = observed;
  const { http, shouldReinstall, pool } = wanted;
  const [first] = hosts;
  invariant(first !== undefined, "setup needs a host");
  checkHosts(observed, wanted);

  const layout = layoutOf(first, observed);
  const { members, ports, restricted } = layout;
  const managers = hosts.filter((host) => members.some((member) => member.host === host && member.role === "manager"));
  const unnamed = namesOf(members.filter(({ host }) => host === undefined));

  const upgrades = planUpgrades(observed, { shouldReinstall });
  const steps = [
    ...upgrades,
    ...restricted.flatMap(planMissingLabel),
    ...planInstalls(observed, http),
    ...managers.flatMap(planAccess),
    ...planSwarm(observed, { ...layout, first, pool }),
  ];
  const labels = planPublicAddresses(members);
  const routing = planHttp(http, { first, swarm, unnamed });
  steps.push(...labels.steps, ...routing.steps);

  const notes: string[] = [];
  if (upgrades.length > 0 && unnamed !== "") notes.push(`Not named, and so not upgraded: ${unnamed}.`);
  notes.push(...labels.notes);
  if (pool !== undefined && swarm !== undefined) notes.push("The swarm exists, so --default-addr-pool is not applied.");
  notes.push(...routing.notes);

  const warnings = [...warningsOf(members, ports), ...unevenFirewallWarningOf(hosts)];
  for (const { kind, host } of steps) {
    const warning = kind === "install" ? outgoingWarningOf(host) : undefined;
    if (warning !== undefined) warnings.push(warning);
  }
  if (pool !== undefined && swarm === undefined) warnings.push(...poolWarningsOf(pool, hosts));

  return { steps, notes, managers: managers.map(({ url }) => url), warnings };
}

function checkHosts(observed: Observed, { http }: Wanted): void {
  const refusals = observed.hosts.flatMap((host) => {
    const reason = refusalOf(host, { ...observed, wantsHttp: http !== undefined });
    return reason === undefined ? [] : `${host.name} ${reason}`;
  });
  if (refusals.length > 0) throw refusal(...refusals);
}

/** The swarm after the steps. */
interface Layout {
  readonly members: readonly Member[];
  /** The address of the host that is named first. */
  readonly address: IpAddress | undefined;
  readonly ports: SwarmPorts;
  /** The members that accept VXLAN only on the interface of their address. */
  readonly restricted: readonly Member[];
}

function layoutOf(first: Host, observed: Observed): Layout {
  const { swarm } = observed;
  const members = withManagers(membersOf(first, observed));
  const address = members.find(({ host }) => host === first)?.address;

  const tunnels = swarm?.ports.tunnels ?? (getsTunnels(address, members) ? defaultPorts.tunnels : undefined);
  const ports = { vxlan: swarm?.ports.vxlan ?? defaultPorts.vxlan, tunnels };

  // Tunnels close the VXLAN port themselves.
  const restricted = members.filter((member) => tunnels === undefined && isDataPathOnly(member, members));
  return { members, address, ports, restricted };
}

/** Each host's package, if it has none. */
function planInstalls({ hosts, swarm }: Observed, http: Wanted["http"]): readonly Step[] {
  const hasOwnAuthority =
    swarm?.httpRouting !== "with-certificates" && URL.canParse(http?.authority?.directoryUrl ?? "");

  const steps: Step[] = [];
  for (const host of hosts) {
    if (host.engine.kind === "none") steps.push({ kind: "install", host });

    // The check needs the Node of the package.
    if (host === hosts[0] && http && hasOwnAuthority) steps.push({ kind: "check-authority", host, settings: http });
  }
  return steps;
}

function planAccess(host: Host): readonly Step[] {
  const user = host.userWithoutAccess;
  return user === undefined ? [] : [{ kind: "grant-access", host, user }];
}

/** Makes the swarm on the first host, and brings the others in. */
function planSwarm(
  { hosts, swarm }: Observed,
  { first, pool, members, address, ports, restricted }: Layout & Pick<Wanted, "pool"> & { readonly first: Host },
): readonly Step[] {
  const isRestricted = (host: Host) => restricted.some((member) => member.host === host);
  const steps: Step[] = [];

  const addsHosts = hosts.some((host) => nodeOf(host, swarm) === undefined);
  if (addsHosts && members.length > 1) {
    steps.push({ kind: "check-ports", host: first, members, ports, present: swarm?.ports });
  }

  if (swarm === undefined) {
    const chosenPool = pool ?? chooseAddressPool(hosts);
    steps.push({ kind: "init", host: first, address, pool: chosenPool, isDataPathOnly: isRestricted(first) });
  }
  // A new swarm has them already, unless its host cannot make them. This step then fails with the reason.
  if (ports.tunnels !== swarm?.ports.tunnels) steps.push({ kind: "enable-tunnels", host: first });

  const others = members.filter(({ host }) => host !== first);
  return [...steps, ...others.flatMap((member) => planMembership(member, isRestricted))];
}

/** `unnamed` lists the swarm's nodes that the user has not named. */
function planHttp(
  http: HttpSettings | undefined,
  { first, swarm, unnamed }: Pick<Observed, "swarm"> & { readonly first: Host; readonly unnamed: string },
): Pick<Plan, "steps" | "notes"> {
  if (http === undefined) return { steps: [], notes: [] };
  if (swarm?.httpRouting === "with-certificates") {
    const note =
      "HTTP routing is enabled already, so --email and --ca are not applied. 'weft http enable' changes them.";
    return { steps: [], notes: [note] };
  }

  if (unnamed !== "") {
    throw refusal(`HTTP routing would give the certificates' keys to ${unnamed}: name them too, or leave out --email`);
  }
  checkHttpSettings(http);
  return { steps: [{ kind: "enable-http", host: first, settings: http }], notes: [] };
}

/** @throws {EngineError} if no certificate could be ordered with these settings. */
export function checkHttpSettings({ authority }: HttpSettings): void {
  const { email = "", directoryUrl = "staging" } = authority ?? {};
  if (!/^(production|staging)$/.test(directoryUrl) && URL.parse(directoryUrl)?.protocol !== "https:") {
    throw refusal(`--ca is "${shownUrl(directoryUrl)}": expected the https:// address of an ACME directory`);
  }
  const isLetsEncrypt = /^(production|staging)$|\.letsencrypt\.org\//.test(directoryUrl);
  if (!isLetsEncrypt || !/@example\.(com|net|org)$|\.(example|invalid|local|localhost|test)$/i.test(email)) return;
  throw refusal(`Let's Encrypt rejects the address ${email}: give your own with --email`);
}

/** For a swarm without tunnels. Setup does not change how its present nodes are connected. */
function getsTunnels(address: IpAddress | undefined, members: readonly Member[]): boolean {
  if (address === undefined || !needsTunnels(address)) return false;
  const present = members.filter(({ node }) => node !== undefined).length;
  if (present <= 1) return true;
  if (present === members.length) return false;
  throw refusal(
    "the swarm's traffic crosses public addresses unencrypted: run 'weft underlay enable' before you add hosts",
  );
}

function warningsOf(members: readonly Member[], { tunnels }: SwarmPorts): readonly string[] {
  const warnings = [];
  if (tunnels === undefined && members.some(({ address }) => address !== undefined && needsTunnels(address))) {
    warnings.push("the swarm's traffic crosses public addresses unencrypted. Run: weft underlay enable");
  }
  if (members.length >= managerCount && members.filter(({ role }) => role === "manager").length < managerCount) {
    warnings.push(
      "the swarm has fewer than three managers. For nodes that are not behind NAT, run: docker node promote NODE",
    );
  }
  return warnings;
}

function namesOf(all: readonly { readonly name: string }[]): string {
  return all.map(({ name }) => name).join(", ");
}

/** The swarm's nodes, and then the new hosts. */
function membersOf(first: Host, { hosts, swarm }: Observed): readonly Member[] {
  const present = (swarm?.nodes ?? []).map((node): Member => {
    const host = hosts.find((one) => nodeOf(one, swarm) === node);
    const address = (host && swarmAddressOf(host)) ?? tryParseIp(node.Status.Addr ?? "");
    const isBehindNat = host?.addresses.some((one) => one.link === "weft-wg" && one.address === address) === true;
    const name = host?.name ?? nameOfApiNode(node);
    return { name, host, address: isBehindNat ? undefined : address, role: node.Spec.Role, node };
  });
  const newHosts = hosts.filter((host) => nodeOf(host, swarm) === undefined);
  if (newHosts.length === 0) return present;
  const lost = present.find(({ role, node }) => role === "manager" && node?.Status.State === "down");
  if (lost) throw refusal(`the manager ${lost.name} is down: start it, or ${replacementAdvice(lost, first)}`);
  const joining = newHosts.filter((host) => host !== first);
  const addresses = chooseAddresses(first, joining);
  if (addresses === undefined) {
    throw refusal(
      swarm === undefined
        ? `${first.name} has no public IPv4 address, and no private network that all hosts share: name each host's address, as in HOST=ADDRESS`
        : `the swarm uses the private address ${swarmAddressOf(first)}, and not all of ${namesOf(joining)} have a route to it: attach them to that network, or name their private addresses, as in HOST=ADDRESS`,
    );
  }
  const members = [...present];
  for (const host of newHosts) {
    const address = addresses.get(host);
    const owner = address && members.find((member) => member.address === address);
    if (owner)
      throw refusal(`${host.name} has the address ${address} of ${owner.name}: ${replacementAdvice(owner, first)}`);
    members.push({ name: host.name, host, address, role: host === first ? "manager" : "worker", node: undefined });
  }
  return members;
}

/** The commands name a living manager, because the docker context may lead to the dead one. */
function replacementAdvice({ node, role }: Member, { url, userWithoutAccess }: Host): string {
  if (node === undefined) return "name each host's own, as in HOST=ADDRESS";
  const docker = userWithoutAccess === undefined ? shell`docker -H ${url}` : shell`ssh ${url} sudo docker`;
  const commands = (role === "manager" ? ["demote", "rm"] : ["rm"]).map(
    (verb) => `${docker} ${shell`node ${verb} ${node.ID}`}`,
  );
  return `if that node is gone for good, first run: ${commands.join("; ")}`;
}

/** Makes three managers if it can, of new hosts first. Roles change only in a run that adds a host. */
function withManagers(members: readonly Member[]): readonly Member[] {
  const missing = managerCount - members.filter(({ role }) => role === "manager").length;
  const able = members
    .filter(({ host, address, role }) => role === "worker" && host !== undefined && address !== undefined)
    .filter(({ node }) => node === undefined || node.Status.State === "ready")
    .toSorted((one, other) => Number(one.node !== undefined) - Number(other.node !== undefined));
  if (missing <= 0 || able.length < missing || members.every(({ node }) => node !== undefined)) return members;
  const chosen = able.slice(0, missing);
  return members.map((member) => (chosen.includes(member) ? { ...member, role: "manager" } : member));
}

function planMembership({ host, node, role, address }: Member, isRestricted: (host: Host) => boolean): readonly Step[] {
  if (host === undefined || node?.Spec.Role === role) return [];
  return [
    node === undefined
      ? { kind: "join", host, role, address, isDataPathOnly: isRestricted(host) }
      : { kind: "promote", host, nodeId: node.ID },
  ];
}

/** Managers come first. The leader is the last of them, so that it changes only once. */
function planUpgrades({ hosts, swarm }: Observed, { shouldReinstall }: Pick<Wanted, "shouldReinstall">): Step[] {
  const rankOf = (host: Host) => {
    const status = nodeOf(host, swarm)?.ManagerStatus;
    return status === undefined ? 2 : Number(status.Leader === true);
  };
  return hosts
    .toSorted((one, other) => rankOf(one) - rankOf(other))
    .flatMap((host) => {
      const { engine } = host;
      if (engine.kind !== "running") return [];
      const isDue = shouldReinstall || compareVersions(engine.version, host.package.version) < 0;
      return isDue ? { kind: "upgrade", host, from: engine.version } : [];
    });
}

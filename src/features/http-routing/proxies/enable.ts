import { create } from "@bufbuild/protobuf";
import { crashPoint } from "../../../lib/base/crash-point.ts";
import { hasCode, ifNotFound } from "../../../lib/base/errors.ts";
import type { Node, Service } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import type { ServiceSpec } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { AnnotationsSchema } from "../../../lib/wire/gen/swarm_types_pb.ts";
import {
  isTrusted,
  isUpdatePaused,
  type ServiceChanges,
  type ServiceRecords,
  type Swarm,
  trustLabel,
} from "../../../swarm/shared/mod.ts";
import { defaultSettings, type ProxySettings } from "../haproxy/settings.ts";
import { withChoice } from "../orders/account.ts";
import { isProxyTask, needsTrust, proxyService, settingsOfProxy } from "../proxy-service.ts";
import { proxySetOf, withRules } from "../proxy-sets.ts";
import { type AuthorityRequest, chooseAccount } from "./account.ts";
import { removeSavedRules, saveRules } from "./label-rules.ts";
import type { ProxiesPlan } from "./plan.ts";

type Manager = Pick<Swarm, "control" | "nodes" | "findNode" | "updateNode">;

export interface EnableRequest extends Pick<ProxiesPlan, "before" | "settings"> {
  /** Undefined only for proxies of an earlier release. */
  readonly rules: ProxiesPlan["rules"] | undefined;
  readonly constraints: readonly string[];
  readonly authority: AuthorityRequest | null | undefined;
}

/**
 * Creates or changes a set of proxies, with its account and the trust of nodes. Repeating it repairs an interruption.
 */
export async function enableProxies(swarm: Manager, request: EnableRequest): Promise<Service> {
  const { before, constraints, authority } = request;
  const control = swarm.control();
  const account = await chooseAccount(control, {
    cluster: request.settings.cluster,
    given: authority,
    service: before !== undefined && proxySettingsOf(before).thumbprint !== undefined ? before : undefined,
  });
  const { thumbprint } = account;
  const settings: ProxySettings = { ...request.settings, ...(thumbprint !== undefined && { thumbprint }) };
  const spec = withRules(withChoice(proxyService(settings, constraints), account.choice), request.rules, before);
  // The nodes that are there when HTTP routing is turned on are trusted. Those that join later are not, because they
  // may use a stolen token. The service reports that this was done, so it is written afterwards.
  const newlyTrusted = (await hasTrustedNodes(control)) ? [] : (await swarm.nodes()).filter((node) => !isTrusted(node));
  await labelNodes(swarm, newlyTrusted, () => trustLabel.value);
  let service: Service;
  try {
    service = await putService(control, spec, before);
  } catch (error) {
    // If the leader was lost, the service may still be stored.
    const isRefused = !hasCode(error, "unavailable") && !(await hasTrustedNodes(control));
    if (isRefused) await labelNodes(swarm, newlyTrusted, trustLabelOf);
    throw error;
  }
  crashPoint("http.service");
  // This comes after the service, so that the account stays if the service was refused.
  await account.store();
  await removeSavedRules(control, settings.cluster);
  if (settings.cluster === "") await updateOtherSets(control, thumbprint);
  return service;
}

/**
 * Undoes `enableProxies` for the proxies' service, which is now `current`. The account stays as it is, because an
 * earlier one's key is gone.
 */
export async function restoreProxies(
  swarm: Manager,
  { before, current }: { readonly before: Service | undefined; readonly current: Service },
): Promise<void> {
  if (before === undefined) return await swarm.control().removeService(current.id);
  const { thumbprint: _, ...settings } = proxySettingsOf(before);
  const constraints = before.spec?.task?.placement?.constraints ?? [];
  await enableProxies(swarm, {
    before: current,
    settings,
    rules: proxySetOf(before)?.rules,
    constraints,
    authority: undefined,
  });
}

export async function disableProxies(swarm: Manager, service: Service): Promise<void> {
  await saveRules(swarm.control(), service);
  await swarm.control().removeService(service.id);
}

/** Gives the other sets of proxies the account of the first, because each answers the authority's challenges itself. */
async function updateOtherSets(
  control: ServiceRecords & ServiceChanges,
  thumbprint: string | undefined,
): Promise<void> {
  for (const service of (await control.services()).filter(isProxyService)) {
    const { thumbprint: before, ...kept } = proxySettingsOf(service);
    if (kept.cluster === "" || before === thumbprint) continue;
    const settings = { ...kept, ...(thumbprint !== undefined && { thumbprint }) };
    const spec = proxyService(settings, service.spec?.task?.placement?.constraints ?? []);
    await putService(control, withRules(spec, proxySetOf(service)?.rules, service), service);
  }
}

/** Whether the nodes were trusted when an existing set of proxies was enabled. */
async function hasTrustedNodes(control: ServiceRecords): Promise<boolean> {
  return (await control.services()).some(
    (one) => isProxyService(one) && one.spec !== undefined && needsTrust(one.spec),
  );
}

async function putService(control: ServiceChanges, spec: ServiceSpec, before: Service | undefined): Promise<Service> {
  if (before === undefined) return await control.createService(spec);
  const version = before.meta?.version?.index ?? 0n;
  const wanted = isUpdatePaused(before.updateStatus?.state) ? forcedAfter(before, spec) : spec;
  return await control.updateService(before.id, version, wanted, { rollback: "", registryAuthFrom: "spec" });
}

/** The same spec would leave a failed update paused. */
function forcedAfter(before: Service, spec: ServiceSpec): ServiceSpec {
  const forceUpdate = (before.spec?.task?.forceUpdate ?? 0n) + 1n;
  return { ...spec, task: spec.task && { ...spec.task, forceUpdate } };
}

/** Sets the trust label of each node, or removes it if the value is undefined. */
async function labelNodes(
  swarm: Manager,
  nodes: readonly Node[],
  labelValue: (node: Node) => string | undefined,
): Promise<void> {
  for (const node of nodes) {
    // Each node is read again, because its version changes whenever it reports something.
    const { meta, spec } = await swarm.findNode(node.id);
    if (spec === undefined) continue;
    const { [trustLabel.name]: _, ...others } = spec.annotations?.labels ?? {};
    const value = labelValue(node);
    const labels = value === undefined ? others : { ...others, [trustLabel.name]: value };
    const annotations = { ...(spec.annotations ?? create(AnnotationsSchema)), labels };
    await swarm.updateNode(node.id, meta?.version?.index ?? 0n, { ...spec, annotations });
    crashPoint("http.node-labelled");
  }
}

function trustLabelOf({ spec }: Node): string | undefined {
  return spec?.annotations?.labels[trustLabel.name];
}

export async function findService(swarm: Pick<Swarm, "control">, name: string): Promise<Service | undefined> {
  return await swarm.control().findService(name).catch(ifNotFound(undefined));
}

export function isProxyService({ spec }: Service): boolean {
  return spec?.task !== undefined && isProxyTask({ spec: spec.task });
}

export function proxySettingsOf({ spec }: Service): ProxySettings {
  return spec?.task === undefined ? defaultSettings : settingsOfProxy({ spec: spec.task });
}

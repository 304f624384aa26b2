// compat: the error messages in this file that Docker also has use its exact words, because scripts read them.

import { type Call, empty, json, type Reply } from "../../../lib/api/call.ts";
import { checkListSizes } from "../../../lib/api/list-sizes.ts";
import type { Query } from "../../../lib/api/query.ts";
import { EngineError, invalid } from "../../../lib/base/errors.ts";
import { parseGoBool } from "../../../lib/base/go-values.ts";
import { checkLabelNames } from "../../../lib/base/labels/unknown-names.ts";
import type { ApiModules, Route } from "../modules.ts";
import { isIn } from "../parse/labels.ts";
import { parseClusterSpec, parseInit, parseJoin, parseObjectVersion, parseUnlock } from "../parse/swarm.ts";
import { swarmJson } from "../shapes/swarm.ts";
import { wantedTls } from "./system.ts";

export const swarmRoutes: readonly Route[] = [
  { method: "POST", path: "/swarm/init", handle: init },
  { method: "POST", path: "/swarm/join", handle: join },
  { method: "POST", path: "/swarm/leave", handle: leave },
  { method: "GET", path: "/swarm", handle: inspect },
  { method: "POST", path: "/swarm/update", handle: update },
  { method: "GET", path: "/swarm/unlockkey", handle: unlockKey },
  { method: "POST", path: "/swarm/unlock", handle: unlock },
];

async function init(call: Call, modules: ApiModules): Promise<Reply> {
  refuseBesideStore(modules);
  const request = parseInit(checkListSizes(await call.json()));
  checkLabelNames(request.spec?.annotations?.labels ?? {}, "swarm");
  return json(await modules.swarm.init({ ...request, ...advertised(request.advertiseAddress, modules) }, call.signal));
}

async function join(call: Call, modules: ApiModules): Promise<Reply> {
  refuseBesideStore(modules);
  const request = parseJoin(checkListSizes(await call.json()));
  await modules.swarm.join({ ...request, ...advertised(request.advertiseAddress, modules) }, call.signal);
  return empty(200);
}

/**
 * Refuses a swarm on a host with a cluster store, because networks that several hosts share can only come from one of
 * the two.
 */
function refuseBesideStore(modules: ApiModules): void {
  if (modules.settings().clusterStore === undefined) return;
  const text = "--cluster-store and --cluster-advertise daemon configurations are incompatible with swarm mode";
  throw new EngineError("conflict", text);
}

/** Uses `--swarm-default-advertise-addr` if the request has no address. */
function advertised(requested: string, modules: ApiModules): { readonly advertiseAddress: string } {
  return { advertiseAddress: requested === "" ? modules.settings().swarmAdvertiseAddress : requested };
}

async function leave(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.swarm.leave(call.query.flag("force"), call.signal);
  return empty(200);
}

async function inspect(_call: Call, modules: ApiModules): Promise<Reply> {
  const { cluster, tokens } = await modules.swarm.inspect();
  return json(swarmJson(cluster, tokens, wantedTls(cluster)));
}

async function update(call: Call, modules: ApiModules): Promise<Reply> {
  const { query } = call;
  const body = await call.json();
  const spec = parseClusterSpec(body);
  const version = parseObjectVersion("swarm", query.text("version"));
  const rotate = {
    worker: parseBoolParameter(query, "rotateWorkerToken"),
    manager: parseBoolParameter(query, "rotateManagerToken"),
    unlockKey: parseBoolParameter(query, "rotateManagerUnlockKey"),
  };
  const { cluster, tokens } = await modules.swarm.inspect();
  checkListSizes(body, () => swarmJson(cluster, tokens, undefined)["Spec"]);
  checkLabelNames(spec.annotations?.labels ?? {}, "swarm", isIn(cluster.spec?.annotations?.labels));
  await modules.swarm.update(spec, version, rotate);
  return empty(200);
}

function parseBoolParameter(query: Query, name: string): boolean {
  const text = query.text(name);
  const value = text === "" ? false : parseGoBool(text);
  if (value === undefined) throw invalid(`invalid value for ${name}: ${text}`); // compat: without the reason
  return value;
}

async function unlockKey(_call: Call, modules: ApiModules): Promise<Reply> {
  return json({ UnlockKey: (await modules.swarm.unlockKey())?.reveal() ?? "" });
}

async function unlock(call: Call, modules: ApiModules): Promise<Reply> {
  await modules.swarm.unlock(parseUnlock(await call.json()), call.signal);
  return empty(200);
}

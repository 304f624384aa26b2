import { createHash } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { timestampDate } from "@bufbuild/protobuf/wkt";
import { EngineError } from "../../../lib/base/errors.ts";
import { parseJsonObject } from "../../../lib/base/json.ts";
import type { Secret } from "../../../lib/base/secret.ts";
import { type Secret as SecretObject, SecretSchema } from "../../../lib/wire/gen/swarm_objects_pb.ts";
import { SecretSpecSchema } from "../../../lib/wire/gen/swarm_specs_pb.ts";
import { registryClaim } from "../../shared/state/claims.ts";
import type { ClaimsView, Draft, View } from "../../shared/state/objects.ts";
import { registryLabel, registryOf } from "../../shared/state/registries.ts";
import type { RegistryLogin } from "../../shared/swarm.ts";
import { createSecret, removeData } from "./data-writes.ts";
import { isNameTaken } from "./lookups.ts";

/** Stores credentials for a registry and replaces older ones. New tasks get them. */
export function saveLogin(
  draft: Draft,
  login: { readonly id: string; readonly registry: string; readonly auth: Secret<string> },
): void {
  const data = new TextEncoder().encode(login.auth.reveal());
  const known = loginFor(draft, login.registry);
  if (known?.spec !== undefined) {
    draft.put("secret", create(SecretSchema, { ...known, spec: { ...known.spec, data } }));
    return;
  }
  const annotations = { name: nameFor(draft, login.registry), labels: { [registryLabel]: login.registry } };
  createSecret(draft, login.id, create(SecretSpecSchema, { annotations, data }));
}

/** @throws {EngineError} `not-found` when there is none. */
export function removeLogin(draft: Draft, registry: string): void {
  const known = loginFor(draft, registry);
  if (known === undefined) throw new EngineError("not-found", `no login is stored for registry ${registry}`);
  removeData(draft, "secret", known.id);
}

export function loginsOf(view: View): readonly RegistryLogin[] {
  return view
    .list("secret")
    .flatMap((secret) => {
      const registry = registryOf(secret);
      if (registry === undefined) return [];
      const { updatedAt } = secret.meta ?? {};
      const username = usernameIn(secret.spec?.data ?? new Uint8Array());
      return [{ registry, username, updatedAt: updatedAt === undefined ? new Date(0) : timestampDate(updatedAt) }];
    })
    .sort((a, b) => (a.registry < b.registry ? -1 : 1));
}

function loginFor(view: ClaimsView, registry: string): SecretObject | undefined {
  const [holder] = view.holdersOf(registryClaim(registry));
  return holder === undefined ? undefined : view.get("secret", holder.id);
}

/** The name of the login's secret, as `docker secret ls` shows it. The registry itself is in a label. */
function nameFor(view: ClaimsView, registry: string): string {
  const name = `weft-registry-${registry.replace(/[^a-z0-9.-]+/g, "-").replace(/^[^a-z0-9]+|[^a-z0-9]+$/g, "")}`;
  if (name.length <= maxNameLength && !isNameTaken(view, "secret", name)) return name;
  const digest = createHash("sha256").update(registry).digest("hex").slice(0, 12);
  return `${name.slice(0, maxNameLength - digest.length - 1)}-${digest}`;
}

const maxNameLength = 64;

function usernameIn(data: Uint8Array): string {
  try {
    const { username } = parseJsonObject(new TextDecoder().decode(data));
    return typeof username === "string" ? username : "";
  } catch {
    return "";
  }
}

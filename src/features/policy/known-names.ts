// The names against which rules are checked for mistakes.

import { fullServiceName, type Identity, identityKeys, serviceWorkload } from "../../core/network/mod.ts";
import type { Service } from "../../lib/wire/gen/swarm_objects_pb.ts";
import { aliasesOf, indexOf, isOneOff, nameOfService, type View } from "../../swarm/shared/mod.ts";

/** A service, container or WireGuard peer, with its further names in DNS. */
export interface Named {
  readonly identity: Identity;
  readonly aliases?: readonly string[];
}

export interface KnownNames {
  /** Whether anything has this one of `identityKeys`. */
  has(key: string): boolean;
  withAlias(alias: string): readonly Identity[];
  /** Those among which the intended one of a mistyped name is looked for. */
  resembling(typed: string): readonly Identity[];
}

export function namesAmong(known: readonly Named[]): KnownNames {
  let keys: ReadonlySet<string> | undefined;
  return {
    has(key) {
      keys ??= new Set(known.flatMap(({ identity }) => identityKeys(identity)));
      return keys.has(key);
    },
    withAlias: (alias) => known.filter((one) => dnsAliasesOf(one).includes(alias)).map(({ identity }) => identity),
    resembling: () => known.map(({ identity }) => identity),
  };
}

function dnsAliasesOf({ identity, aliases = [] }: Named): readonly string[] {
  const ofTasks = identity.kind === "service" ? [identity.name, ...aliases].map((name) => `tasks.${name}`) : [];
  return [...aliases, ...ofTasks];
}

/** Services never change in place. */
const identities = new WeakMap<Service, Identity>();

function identityOf(service: Service): Identity {
  const labels = service.spec?.annotations?.labels ?? {};
  const read = () => serviceWorkload(service.id, nameOfService(service), labels).identity;
  return identities.getOrInsertComputed(service, read);
}

/** A one-off service counts as the service that it stands for, so it has no keys. */
function serviceIndex(keysOf: (named: Named) => readonly string[]) {
  return indexOf("service", (service) =>
    isOneOff(service.spec?.annotations) ? [] : keysOf({ identity: identityOf(service), aliases: aliasesOf(service) }),
  );
}

const byKey = serviceIndex(({ identity }) => identityKeys(identity));
const byAlias = serviceIndex(dnsAliasesOf);
const byLetterPair = serviceIndex(({ identity }) => letterPairsOf(fullServiceName(identity) ?? identity.name));

/** The neighbouring letters in a name, also with the ends of its words, and the empty text that all names have. */
function letterPairsOf(name: string): readonly string[] {
  const plain = `-${name.toLowerCase().replaceAll("_", "-")}-`;
  return [...new Set(Array.from({ length: plain.length - 1 }, (_, at) => plain.slice(at, at + 2))), ""];
}

const maxResembling = 30;

/** The swarm's services. Among many, only those that share the rarest pairs of letters with a name resemble it. */
export function serviceNamesIn(view: Pick<View, "find">): KnownNames {
  return {
    has: (key) => view.find(byKey, key, 1).length > 0,
    withAlias: (alias) => view.find(byAlias, alias).map(identityOf),
    resembling(typed) {
      const sharing = letterPairsOf(typed).map((pair) => view.find(byLetterPair, pair, maxResembling));
      const rarestFirst = new Set(sharing.sort((a, b) => a.length - b.length).flat());
      return rarestFirst.values().take(maxResembling).map(identityOf).toArray();
    },
  };
}

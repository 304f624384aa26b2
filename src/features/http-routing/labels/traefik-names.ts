import { LabelError, truths } from "./values.ts";

/** Traefik's labels without the prefix `traefik.`. Names are in lower case. */
export type Labels = ReadonlyMap<string, string>;
export type Protocol = "http" | "tcp";

/** A router with the labels that count for it, whichever service has them. */
export interface Router {
  readonly name: string;
  readonly labels: Labels;
}

/** The names of one service's labels, such as `http.services.web` and `http.middlewares.auth`. */
interface Names {
  readonly labels: Labels;
  readonly defined: ReadonlySet<string>;
  /** The definitions that have been looked up, each with a text that is the same for equal ones. */
  readonly definitions: Map<string, { readonly labels: Definition; readonly text: string }>;
  /** The routers for HTTP, such as `http.routers.web`, each with a text that is the same for equal routers. */
  readonly routers: ReadonlyMap<string, string>;
  /** Routers by the service that they name although these labels do not define it. */
  readonly callers: ReadonlyMap<string, readonly string[]>;
  /** Middlewares that these labels name and do not define. */
  readonly borrowed: ReadonlySet<string>;
}

type Definition = readonly (readonly [string, string])[];
type LabelRecord = Readonly<{ [label: string]: string }>;

/**
 * Caches what was read. The labels of a service never change in place, and every proxy's node is notified of all
 * services.
 */
const read = new WeakMap<LabelRecord, Names>();

function namesIn(record: LabelRecord): Names {
  const known = read.get(record);
  if (known !== undefined) return known;
  const names = readNames(traefikLabels(record));
  read.set(record, names);
  return names;
}

export function traefikLabels(record: LabelRecord): Labels {
  const own = Object.entries(record).filter(([name]) => /^traefik\./i.test(name));
  return new Map(own.map(([name, value]) => [name.slice("traefik.".length).toLowerCase(), value]));
}

function readNames(labels: Labels): Names {
  const defined = new Set(
    [...labels.keys()].flatMap((name) => /^\w+\.(services|middlewares)\.[^.]+/.exec(name)?.[0] ?? []),
  );
  const callers = new Map<string, string[]>();
  const borrowed = new Set<string>();
  for (const [name, value] of labels) {
    const [, protocol, router = "", what] = /^(http|tcp)\.routers\.([^.]+)\.(service|middlewares)$/.exec(name) ?? [];
    if (protocol === undefined) continue;
    for (const one of namesFrom(value)) {
      const full = `${protocol}.${what === "service" ? "services" : what}.${one}`;
      if (defined.has(full)) continue;
      if (what === "service") callers.set(full, [...(callers.get(full) ?? []), router]);
      else borrowed.add(full);
    }
  }
  return { labels, defined, definitions: new Map(), routers: routersIn(labels), callers, borrowed };
}

function routersIn(labels: Labels): Names["routers"] {
  const own = [...labels].filter(([label]) => label.startsWith("http.routers.")).sort(([a], [b]) => (a < b ? -1 : 1));
  const [onlyService] = namesOf(labels, "http.services");
  return new Map(
    [...Map.groupBy(own, ([label]) => label.split(".", 3).join("."))].map(([name, entries]) => {
      const others = entries.filter(([label]) => label !== `${name}.service`);
      return [name, JSON.stringify([labels.get(`${name}.service`) ?? onlyService, others])];
    }),
  );
}

/** The names in a router's label, without the provider that may follow them (`@swarm`). */
export function namesFrom(value = ""): readonly string[] {
  return value
    .toLowerCase()
    .split(",")
    .flatMap((name) => name.trim().replace(/@(swarm|docker)$/, "") || []);
}

/**
 * The service that a router's label names, if it names one.
 * @throws for one that no labels define, such as `api@internal`: the tasks of the router's own service are not meant.
 */
export function serviceFrom(labels: Labels, label: string): string | undefined {
  const [name] = namesFrom(labels.get(label));
  if (name?.includes("@")) throw new LabelError(`traefik.${label}`, `${name} exists only in Traefik`);
  return name;
}

/**
 * The meaning of one service's Traefik labels for other services. When a service's `provided` changes, every service
 * with one of these names in `consumed` has to be read again. Pure.
 */
export function traefikLinks(record: LabelRecord): Links {
  return links.getOrInsertComputed(record, () => linksOf(namesIn(record)));
}

interface Links {
  readonly provided: readonly string[];
  readonly consumed: readonly string[];
}

const links = new WeakMap<LabelRecord, Links>();

function linksOf({ defined, routers, callers, borrowed }: Names): Links {
  const calls = [...callers.keys()];
  const called = [...defined].filter((name) => name.includes(".services."));
  return {
    provided: [...defined, ...routers.keys(), ...calls.map((name) => `routers to ${name}`)],
    consumed: [...borrowed, ...calls, ...called.map((name) => `routers to ${name}`)],
  };
}

/** The names of all services' labels. In Traefik each counts for every service. */
export class SharedNames {
  readonly #providing: (name: string) => readonly LabelRecord[];
  readonly #providers = new Map<string, readonly Names[]>();
  readonly #definitions = new Map<string, Definition>();

  /** @param providing finds at least the labels of all services that have a name among their `provided` links. */
  constructor(providing: (name: string) => readonly LabelRecord[]) {
    this.#providing = providing;
  }

  /** Whether several services define a router or middleware differently, such as `http.routers.web`. */
  isAmbiguous(name: string): boolean {
    if (this.#defining(name).length > 1) return this.definitionOf(name).length === 0;
    return new Set(this.#providersOf(name).flatMap(({ routers }) => routers.get(name) ?? [])).size > 1;
  }

  /**
   * The routers whose requests go to a service's tasks: its own routers, except those that name another service, and
   * other services' routers that name this one.
   */
  routersOf(record: LabelRecord, protocol: Protocol): readonly Router[] {
    const own = namesIn(record);
    const away = new Set(
      [...own.callers].flatMap(([name, callers]) =>
        name.startsWith(`${protocol}.`) && !name.includes("@") && this.#defining(name).length > 0 ? callers : [],
      ),
    );
    const labels = this.#withBorrowed(own);
    const routers = [...namesOf(own.labels, `${protocol}.routers`)].filter((name) => !away.has(name));
    const mine = [...own.labels].filter(([label]) => !/^\w+\.(routers|middlewares)\./.test(label));
    const called = [...own.defined].flatMap((name) => {
      if (!name.startsWith(`${protocol}.services.`)) return [];
      return this.#providersOf(`routers to ${name}`).flatMap((names) =>
        (names.callers.get(name) ?? []).map((router): Router => {
          const theirs = [...this.#withBorrowed(names)].filter(([label]) =>
            /^\w+\.(routers|middlewares)\./.test(label),
          );
          return { name: router, labels: new Map([...mine, ...theirs]) };
        }),
      );
    });
    return [...routers.map((name) => ({ name, labels })), ...called];
  }

  /**
   * The labels below a name such as `http.middlewares.auth`. There are none if several services define it differently,
   * as in Traefik.
   */
  definitionOf(name: string): Definition {
    return this.#definitions.getOrInsertComputed(name, () => {
      const [first, ...others] = this.#defining(name).map(({ labels, definitions }) =>
        definitions.getOrInsertComputed(name, () => {
          const below = [...labels]
            .filter(([label]) => label.startsWith(`${name}.`))
            .sort(([a], [b]) => (a < b ? -1 : 1));
          return { labels: below, text: JSON.stringify(below) };
        }),
      );
      return first !== undefined && others.every(({ text }) => text === first.text) ? first.labels : [];
    });
  }

  #defining(name: string): readonly Names[] {
    return this.#providersOf(name).filter(({ defined }) => defined.has(name));
  }

  /** Labels that Traefik leaves out do not count. */
  #providersOf(name: string): readonly Names[] {
    const isEnabled = ({ labels }: Names) => truths.get(labels.get("enable") ?? "true") === true;
    return this.#providers.getOrInsertComputed(name, () => this.#providing(name).map(namesIn).filter(isEnabled));
  }

  /** The labels, with those of middlewares that other services define. */
  #withBorrowed({ labels, borrowed }: Names): Labels {
    return borrowed.size === 0
      ? labels
      : new Map([...labels, ...[...borrowed].flatMap((name) => this.definitionOf(name))]);
  }
}

/** The labels below a name: the router's own, else those of other services. */
export function definitionIn(
  name: string,
  { labels, names }: { readonly labels: Labels; readonly names: Pick<SharedNames, "definitionOf"> },
): Labels {
  const own = [...labels].filter(([label]) => label.startsWith(`${name}.`));
  return new Map(own.length > 0 ? own : names.definitionOf(name));
}

export function namesOf(labels: Labels, kind: `${Protocol}.${"routers" | "services"}`): readonly string[] {
  const prefix = `${kind}.`;
  const names = [...labels.keys()].filter((name) => name.startsWith(prefix));
  return [...new Set(names.map((name) => name.slice(prefix.length).split(".")[0] ?? ""))];
}

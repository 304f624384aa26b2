/**
 * The settings of the Traefik that a set of proxies replaces, as far as they decide which routes exist. They hold none
 * of its other settings, which may be credentials.
 */
export interface TraefikSettings {
  /** By name in lower case. Undefined if they are unknown. */
  readonly entryPoints?: Readonly<Record<string, TraefikEntryPoint>>;
  /**
   * The middlewares and services of the file provider, in the form of labels. Names end with `@file`, as routers name
   * them: `traefik.http.middlewares.secure@file.headers.stsseconds`.
   */
  readonly definitions: Readonly<Record<string, string>>;
}

export interface TraefikEntryPoint {
  /** Middlewares that come before those of each router. */
  readonly middlewares: readonly string[];
}

/** The settings where there is no Traefik to read them from: the labels alone decide. */
export const defaultTraefik: TraefikSettings = { definitions: {} };

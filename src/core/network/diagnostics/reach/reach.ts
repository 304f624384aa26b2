/**
 * Who connects to a port: other machines, programs on this host, containers through an address of this host, and
 * machines that route directly to the container's address.
 */
export type Caller = "outside" | "host" | "containers" | "direct";

export interface Reach {
  readonly who: Caller;
  /** With `rules`, the rules named in `why` decide. */
  readonly verdict: "yes" | "no" | "rules";
  readonly why: string;
}

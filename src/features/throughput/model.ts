export const maxSeconds = 30;

/**
 * How a transfer has ended. `refused` and `silent`: there was no connection. `stalled`: no data came over it. `broken`: it
 * was closed early.
 */
export const outcomes = ["measured", "refused", "silent", "stalled", "broken"] as const;
export type Outcome = (typeof outcomes)[number];

export interface Received {
  readonly outcome: Outcome;
  /** 0 unless it was measured. */
  readonly bitsPerSecond: number;
}

/** The job of a transfer's process. */
export type Job = { readonly token: string; readonly seconds: number } & (
  | { readonly role: "send" }
  | { readonly role: "receive"; readonly address: string; readonly port: number }
);

/** Which packets a network card cuts into segments itself. The processor has to cut the others. */
export interface Card {
  readonly name: string;
  readonly segmentsTcp: boolean;
  readonly segmentsTunnels: boolean;
}

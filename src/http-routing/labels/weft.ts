import { getOwn } from "../../base/records.ts";
import { type EntryOptions, httpAffinityLabel, type Stickiness } from "../model.ts";
import { LabelError, parseDuration, parseFlag, parseTarget, parseToken, refuseUnknown } from "./values.ts";
import { headerLabels, middlewareLabels } from "./weft-middlewares.ts";

const prefix = "weft.http.";
const stickyLabel = `${prefix}sticky`;
const tlsLabel = `${prefix}tls`;
export const plainLabel = `${prefix}plain`;
const protocolLabel = `${prefix}protocol`;
export const drainLabel = `${prefix}drain`;
const healthLabel = `${prefix}health`;
const holdLabel = `${prefix}hold`;
export const ruleLabel = `${prefix}rule`;
export const priorityLabel = `${prefix}priority`;
const known = [
  "sticky",
  "tls",
  "plain",
  "protocol",
  "drain",
  "health",
  "hold",
  "rule",
  "priority",
  ...middlewareLabels,
];
const healthCheck = { method: "GET", headers: [], intervalMs: 5000, timeoutMs: 5000 };

/** Reads Weft's own labels. They add to the labels that give the service its routes, and win over them. */
export function readWeftLabels(labels: Readonly<Record<string, string>>): EntryOptions {
  const isForHeader = (label: string) => Object.values(headerLabels).some((one) => label.startsWith(one));
  refuseUnknown(Object.fromEntries(Object.entries(labels).filter(([label]) => !isForHeader(label))), prefix, known);
  const health = labels[healthLabel];
  const holdMs = readDurationMs(labels, { label: holdLabel, max: "5m" });
  const sticky = labels[stickyLabel];
  const affinity = labels[httpAffinityLabel];
  const protocol = labels[protocolLabel] ?? "http1";
  if (protocol !== "http1" && protocol !== "h2c") {
    throw new LabelError(protocolLabel, `${JSON.stringify(protocol)} is neither http1 nor h2c`);
  }
  const tls = labels[tlsLabel] ?? "auto";
  if (tls !== "auto" && tls !== "off") throw new LabelError(tlsLabel, `${JSON.stringify(tls)} is neither auto nor off`);
  return {
    ...(tls === "off" && { hasNoTls: true }),
    ...(sticky !== undefined && { sticky: stickinessOf(sticky) }),
    ...(protocol === "h2c" && { protocol }),
    ...(parseFlag(plainLabel, labels[plainLabel]) && { isPlain: true }),
    ...(health !== undefined && { healthCheck: { ...healthCheck, path: parseTarget(healthLabel, health) } }),
    ...(holdMs !== undefined && { holdMs }),
    ...((affinity === "node" || affinity === "inherit") && { affinity }),
  };
}

/**
 * How long a task that is about to stop may finish its requests; undefined if it gets no more time than without HTTP
 * routing.
 * @throws for anything but a time up to a day.
 */
export function readDrainMs(labels: Readonly<Record<string, string>>): number | undefined {
  return readDurationMs(labels, { label: drainLabel, max: "24h" });
}

function readDurationMs(
  labels: Readonly<Record<string, string>>,
  { label, max }: { readonly label: string; readonly max: string },
): number | undefined {
  const text = getOwn(labels, label);
  if (text === undefined) return undefined;
  const ms = parseDuration(label, text);
  if (ms <= parseDuration(label, max)) return ms;
  throw new LabelError(label, `${JSON.stringify(text)} is more than ${max}`);
}

/** Like `readDrainMs`, but ignores an invalid label: a task's service may have been accepted with any text. */
export function drainMsOf(labels: Readonly<Record<string, string>>): number | undefined {
  try {
    return readDrainMs(labels);
  } catch {
    return undefined;
  }
}

/** Parses `cookie`, `cookie:NAME`, `header:NAME` or `address`. */
function stickinessOf(text: string): Stickiness {
  const [kind = "", name = ""] = text.split(/:(.*)/s);
  if (text === "cookie" || text === "address") return { kind: text };
  if (kind === "cookie") return { kind: "application-cookie", name: parseToken(stickyLabel, name) };
  if (kind === "header") return { kind: "header", name: parseToken(stickyLabel, name) };
  throw new LabelError(stickyLabel, `${JSON.stringify(text)} is not cookie, cookie:NAME, header:NAME or address`);
}

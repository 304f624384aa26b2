/** The paths of the sockets by which HAProxy's processes reach the newest one, which takes them over when it starts. */
export type ProcessSockets = Readonly<Record<"calls" | "plain" | "tls", string>>;

/** @param prefix begins a path that HAProxy can use without root's rights. */
export function processSockets(prefix: string): ProcessSockets {
  return { calls: `${prefix}calls.sock`, plain: `${prefix}plain.sock`, tls: `${prefix}tls.sock` };
}

/** The last address of a `bind` line, with the options that let only HAProxy connect to it. */
export function privateBind(path: string): string {
  return `unix@${path} mode 600${process.getuid?.() === 0 ? " uid 65534" : ""}`;
}

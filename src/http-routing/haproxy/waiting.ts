/** How long a request waits for a task that accepts connections, unless its service has `weft.http.hold`. */
export const waitMs = 5000;
/** With more connections than this, requests do not wait: one service without tasks must not take up all of them. */
export const maxConnections = 20_000;

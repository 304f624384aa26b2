// A connection that was never made is tried several times. A request that may have reached a task is repeated only once,
// because it may be what ended the task. HAProxy has one counter for both.

/** With so many retries a request reaches a living task, although two others have just died. */
export const retries = 4;

/** How long a task may take to respond. */
export const responseTimeout = "600s";

/** The rule of a frontend that keeps requests with side effects from being repeated. */
export const safeMethodsRule = "http-request disable-l7-retry unless { method GET HEAD OPTIONS }";

/** A random number, from the moment at which the request first has a connection to a task. */
const delivery = "txn.delivery";

/**
 * The lines of each HTTP backend. HAProxy evaluates them whenever the request gets a connection, and before it decides on
 * a retry. The second time, `status` makes it wait for the response or the connection's end.
 */
export const repeatOnceLines = [
  `tcp-response inspect-delay ${responseTimeout}`,
  `tcp-response content lua.bad_gateway if { var(${delivery}) -m found } !{ status -m found }`,
  `tcp-response content set-var(${delivery}) rand`,
];

/** The server option that gives a repeated request a new connection, because other idle ones may be ending too. */
const newConnection = { option: `pool-conn-name var(${delivery})`, sinceMajor: 3 };

/** The lines of the defaults section. */
export const retryDefaults = [
  "option redispatch 1",
  `retries ${retries}`,
  "retry-on conn-failure empty-response",
  `.if version_atleast(${newConnection.sinceMajor}.0)`,
  `default-server ${newConnection.option}`,
  ".endif",
];

/** The options in `default-server`, which HAProxy does not apply to servers that are added at run time. */
export function serverDefaults(majorVersion: number): string {
  return majorVersion >= newConnection.sinceMajor ? ` ${newConnection.option}` : "";
}

// Every script of this test begins with these definitions.
import { type Moment, moments } from "./model.ts";

/** All these addresses belong to the outside host (outside.ts). */
export const addresses = {
  gateway: "10.77.0.1",
  site: "198.51.100.1",
  site6: "2001:db8:1::1",
  vpnServer: "198.51.100.2",
  visitor: "203.0.113.1",
} as const;

const functions = `
  get() { curl -fsS --noproxy '*' --connect-timeout 1 -m 10 "$@"; }

  # inside CONTAINER CURL-ARGUMENT...: a request from a container. 'docker exec' would take several times as long.
  inside() { nsenter -n -m -t "$(</run/pid-of-$1)" curl -fsS --connect-timeout 2 -m 10 "\${@:2}"; }

  # is_blocked CURL-ARGUMENT...: no connection comes about.
  is_blocked() { [ "$(get -o /dev/null -w '%{num_connects}' "$@")" = 0 ]; }

  # is_blocked_inside CONTAINER URL: the same for a container. A curl that has not run prints nothing.
  is_blocked_inside() { [ "$(inside $1 -o /dev/null -w '%{num_connects}' $2)" = 0 ]; }

  # admits_only ALLOWED FORBIDDEN URL: of two client addresses, only the first gets through.
  admits_only() { get --interface $1 $3 && is_blocked --interface $2 $3 && get --interface $1 $3; }

  # from NAMESPACE CURL-ARGUMENT...
  from() { ip netns exec $1 curl -fsS --connect-timeout 2 -m 10 "\${@:2}"; }

  prints() { [ "$("\${@:2}")" = "$1" ]; }
  private_key() { printf '0%-31s' $1 | base64; }
  public_key() { private_key $1 | wg pubkey; }`;

/** `$server` is the server's address, `$number` its last byte, and `$moment` a digit. */
export function preamble(server: string, moment: Moment = moments[0]): string {
  const variables = { ...addresses, server, number: server.split(".")[3], moment: moments.indexOf(moment) };
  const assignments = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  return `${assignments.join(" ")}\n${functions}\n`;
}

/**
 * Reaches hosts through the user's own ssh, with one login for each host and command, because firewalls and PAM limit
 * logins. All connections to a weftd share one session of that login, because sshd limits sessions too.
 */
export { DaemonConnections } from "./daemon-connections.ts";
export { withDockerRelay } from "./docker-relay.ts";
export { ownSharingOptions, sharingOptions } from "./login.ts";
export { PipeSocket, pipesOf } from "./pipe-socket.ts";

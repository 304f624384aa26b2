/**
 * The Docker Engine API over HTTP. This module parses requests into the modules' models and shows their records in
 * Docker's JSON and words. It decides nothing about containers, networks or the swarm.
 */

/** The answers of `/weft/backup` and `/weft/restore`. */
export type { BackupContents, RestoreReport, VolumeRestoreReport } from "../backup/mod.ts";
/** The answers of `GET /weft/doctor` and `GET /weft/doctor/path`. */
export type { CauseCode, Check, DoctorReport, Finding, PathReport } from "../doctor/mod.ts";
/** The responses of `/weft/addresses`, `/weft/forward` and `/weft/peers`. */
export type {
  AddedAddress,
  AddressStatus,
  ForwardTarget,
  GatewayStatus,
  PeerProfile,
  PeerStatus,
} from "../edge/mod.ts";
/** The answer of `GET /weft/flows`. */
export type { Flow, FlowsReport, Peer } from "../flows/mod.ts";
/** The response of `GET /weft/firewall`. */
export type { FirewallReport, PortReport, Reach } from "../network/mod.ts";
/** The answers of `/weft/policy/…`. */
export type {
  CheckReport,
  LockReport,
  ModeReport,
  NetworkReport,
  NodeStatus as PolicyNodeStatus,
  PolicyEntry,
  PolicyList,
  Suggestion,
} from "../policy/mod.ts";
/**
 * The answers of Weft's own endpoints about the swarm, such as `POST /weft/rebalance`. `GET /weft/traffic` sends a
 * `NodeTraffic` on each line.
 */
export type {
  KeyRotationReport,
  KeyTags,
  NodeTraffic,
  NodeTunnels,
  RebalanceReport,
  TrafficFlow,
  TrafficRow,
  UnderlayStatus,
  VersionReport,
  VolumeStatus,
} from "../swarm/mod.ts";
export type { HostTunnels, PeerReport } from "../underlay/mod.ts";
export { BuildClients } from "./buildkit/mod.ts";
export { EventLog } from "./event-log.ts";
export type { Listener, TlsFiles } from "./listener.ts";
export type { ApiModules, ApiSettings, HostFacts } from "./modules.ts";
export { parseContainer } from "./parse/container.ts";
export { type Api, type ApiOptions, openApi } from "./server.ts";
/** The response of `GET /weft/encryption`. */
export type { EncryptionResponse, EncryptionResponsePeer } from "./shapes/encryption.ts";
export { serviceSpecJson } from "./shapes/service.ts";
export { currentVersion, dockerVersion, formatVersion, minimumVersion } from "./version.ts";

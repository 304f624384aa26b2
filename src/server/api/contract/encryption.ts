import * as z from "zod";
import { type JsonOf, namedObject, type Operations } from "../../../lib/api/schema.ts";
import { readmitBody } from "./bodies.ts";

const encryptionResponsePeer = namedObject("EncryptionResponsePeer", {
  vtep: z.string().describe("The other host's data path address."),
  isEncrypted: z.boolean().describe("Whether IPsec is set up for it."),
  reason: z.string().nullable().describe("Why not; null if it is."),
  sendSpi: z.number().nullable().describe("The SPI of the state that sends."),
  receiveSpis: z.array(z.number()).describe("The SPIs of the states that receive."),
  keyAgeS: z.number().nullable().describe("The age of the state that sends, in seconds."),
  sentPackets: z.number().describe("As the kernel's IPsec states count them, like the next three."),
  sentBytes: z.number(),
  receivedPackets: z.number(),
  receivedBytes: z.number(),
  replayed: z.number().describe("Packets that were dropped as replays."),
  unauthentic: z.number().describe("Packets that have failed the integrity check."),
});
export type EncryptionResponsePeer = JsonOf<typeof encryptionResponsePeer>;

export const encryptionResponse = namedObject("EncryptionResponse", {
  fault: z.string().nullable().describe("Why this host cannot encrypt; null if it can."),
  keyTags: z.array(z.number()).describe("The tags of the keys, oldest first. The second key is used for sending."),
  keysAgeS: z.number().nullable().describe("The number of seconds since the keys arrived; null: never."),
  networks: z.array(
    z.object({
      id: z.string().describe("The network's ID."),
      name: z.string(),
      vnis: z.array(z.number()).describe("Its VXLAN identifiers."),
      isUp: z.boolean().describe("Whether this host has an endpoint on it."),
      isGuarded: z.boolean().describe("Whether the rules that drop its unencrypted packets are in place."),
      peers: z.array(encryptionResponsePeer),
      stoppedOut: z.number().describe("Outgoing packets that these rules have dropped."),
      stoppedIn: z.number().describe("Incoming packets that these rules have dropped."),
    }),
  ),
});
export type EncryptionResponse = JsonOf<typeof encryptionResponse>;

const keyTags = namedObject("KeyTags", {
  previous: z.number().describe("The oldest key. It is still accepted."),
  sending: z.number().describe("The key that encrypts."),
  next: z.number().describe("The newest key. It encrypts after the next rotation."),
});
export type KeyTags = JsonOf<typeof keyTags>;

const keyRotationReport = namedObject("KeyRotationReport", {
  gossip: keyTags,
  encryption: keyTags,
  told: z
    .array(z.string())
    .describe("The nodes that have the new keys, by host name. Those in `away` get them when they reconnect."),
  away: z.array(z.string()).describe("The nodes that are not connected, by host name."),
});
export type KeyRotationReport = JsonOf<typeof keyRotationReport>;

export const encryptionOperations = {
  "GET /weft/encryption": { summary: "Show the state of this host's encrypted networks", response: encryptionResponse },
  "POST /weft/rotate-keys": {
    summary: "Rotate the keys for gossip and encrypted networks",
    response: keyRotationReport,
  },
  "POST /weft/readmit": {
    summary: "Replace a worker's expired certificate, and wait for the worker",
    body: readmitBody,
    response: z.object({ isReady: z.boolean().describe("Whether the node has connected within a minute.") }),
  },
} satisfies Operations;

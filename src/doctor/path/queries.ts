import * as z from "zod";
import { hostTunnelsMessage } from "../../underlay/mod.ts";
import { ipField as ip, portField as port } from "../../wire/json/fields.ts";

/**
 * This file has the queries that the doctor asks the nodes of two containers, and their answers. Answers come from
 * other hosts, so they are checked. Later releases may add fields and kinds; a node refuses a kind that it does not
 * know.
 */
const shortText = z.string().max(1000);

export const querySchema = z.discriminatedUnion("kind", [
  /** Requests a description of the host, and of a container if it is there. */
  z.object({ kind: z.literal("look"), term: shortText }),
  /**
   * Asks the host to listen for probes from another container. It does so until `heard` asks for the result, but only
   * for some seconds.
   */
  z.object({
    kind: z.literal("listen"),
    container: shortText,
    network: shortText,
    peer: ip.nullable(),
    /** The address of the other container. */
    from: ip.optional(),
  }),
  /** Asks the host to send probes from a container to an address. */
  z.object({
    kind: z.literal("reach"),
    container: shortText,
    network: shortText,
    /** The address of the other container, the port and ticket of its listener, and the address of its host. */
    address: ip,
    ticket: shortText,
    probePort: port,
    peer: ip.nullable(),
    name: shortText,
    /** The addresses and TCP ports to connect to. */
    targets: z.array(z.object({ address: ip, port })).max(20),
    /** Leaves out the UDP probes, which network policy would refuse. Earlier releases send them in any case. */
    isTcpOnly: z.boolean().optional(),
  }),
  z.object({ kind: z.literal("heard"), ticket: shortText }),
  /** Asks the host to listen for probes at its own end of tunnels, on any port, until `heard` asks for the result. */
  z.object({ kind: z.literal("open") }),
  /** Asks the host to send such probes, and whether they are answered. */
  z.object({ kind: z.literal("try"), address: ip, port, ticket: shortText }),
]);
export type Query = z.infer<typeof querySchema>;

/**
 * The containers of one node on a network, as gossip has delivered them: their number, and a digest of which they are.
 */
const digestSchema = z.object({ owner: shortText, entries: z.int(), digest: shortText });

export const descriptionSchema = z.object({
  node: shortText,
  /** The host's name in gossip. */
  member: shortText.default(""),
  /** null if the container is not on this host. */
  container: z
    .object({
      id: shortText,
      name: shortText,
      isRunning: z.boolean(),
      health: z.enum(["none", "starting", "healthy", "unhealthy"]),
      /** Only on networks where containers reach each other. */
      endpoints: z.array(
        z.object({
          network: shortText,
          networkName: shortText,
          driver: shortText,
          address: ip,
          names: z.array(shortText),
          /** Whether the interface is there, up, and has the address. */
          isUp: z.boolean(),
          mtuBytes: z.int(),
          isEncrypted: z.boolean().default(false),
          /** Whether containers on one host are not allowed to talk to each other on this network. */
          isClosed: z.boolean().default(false),
          /** The records that gossip has delivered, by node. Only overlays have some. */
          told: z.array(digestSchema).max(10_000).default([]),
          service: z.object({ name: shortText, virtualIp: ip.nullable() }).nullable(),
        }),
      ),
      /** The TCP sockets that listen. */
      listeners: z.array(z.object({ address: ip, port })).max(1000),
      /**
       * The number of new connections dropped since the container's start, because the application did not accept them.
       */
      overflows: z.int().default(0),
      /** The TCP ports that the image or its user has named. */
      exposed: z.array(port).max(1000),
      /** Names with fewer dots than `ndots` are first searched in each domain of `search`. */
      resolver: z.object({ ndots: z.int(), search: z.array(shortText) }).default({ ndots: 0, search: [] }),
    })
    .nullable(),
  /** The address at which this host's tunnels end. */
  dataPath: ip.nullable(),
  /** The UDP port of tunnels; 0 if there is none, or if release 0.1.0 does not send it. */
  dataPort: port.default(0),
  /** The host's clock, in milliseconds since 1970; 0 if release 0.1.0 does not send it. */
  clockMs: z.number().default(0),
  /** The host's own addresses. */
  addresses: z.array(ip).default([]),
  /** Whether the host's firewall also filters packets that stay within a bridge. */
  filtersBridged: z.boolean().default(false),
  /** The maker of the machine, as its firmware names it. */
  vendor: shortText.default(""),
  /** Missing if the host has no WireGuard tunnels. */
  underlay: hostTunnelsMessage.optional(),
});
export type HostDescription = z.infer<typeof descriptionSchema>;
export type DescribedContainer = NonNullable<HostDescription["container"]>;

export const listeningSchema = z.object({ ticket: shortText, port });
export const triedSchema = z.object({ isAnswered: z.boolean() });

/** The numbers of packets between the two hosts that this host's rules have seen. */
const framesSchema = z.object({
  out: z.int(),
  in: z.int(),
  /** Addresses other than the other host's from which the other container's packets came. */
  strangers: z.array(ip).default([]),
});

/** The packets that this host has refused during the examination. */
const refusedSchema = z
  .object({
    /** The number of packets with a wrong checksum. */
    damaged: z.int(),
    /** The number of IPsec packets that no key could decrypt. */
    undecrypted: z.int(),
  })
  .default({ damaged: 0, undecrypted: 0 });

export const reachSchema = z.object({
  /** null if the resolver does not answer; undefined if it was not asked. */
  resolved: z.array(ip).nullable().optional(),
  /** For overlays: what the kernel knows about the way to the other container. */
  way: z.object({ mac: shortText.nullable(), host: ip.nullable() }).nullable(),
  /** For encrypted networks: the reason why nothing is sent to the other host. */
  sealFault: shortText.nullable(),
  /** The sizes of the probes that were sent and answered, in bytes of the whole packet. */
  sent: z.array(z.int()),
  answered: z.array(z.int()),
  connections: z.array(z.object({ address: ip, port, outcome: z.enum(["open", "refused", "silent"]) })),
  frames: framesSchema.nullable(),
  refused: refusedSchema,
  /**
   * The addresses and ports to which the container has so many connections that no source port is left for another one.
   */
  crowded: z.array(z.object({ address: ip, port, connections: z.int() })).default([]),
});
export type Reach = z.infer<typeof reachSchema>;

export const receivedSchema = z.object({
  sizes: z.array(z.int()),
  frames: framesSchema.nullable(),
  refused: refusedSchema,
});
export type Received = z.infer<typeof receivedSchema>;

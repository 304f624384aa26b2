import * as z from "zod";
import { hostTunnelsMessage } from "../../../core/underlay/mod.ts";
import { ipField as ip, orNull, portField as port } from "../../../lib/wire/json/fields.ts";

// These schemas check the responses to `DoctorCalls`, which come from other hosts.

const shortText = z.string().max(1000);

/**
 * The containers of one node on a network, as gossip has delivered them: their number, and a digest of which they are.
 */
const digestSchema = z.object({ owner: shortText, entries: z.int(), digest: shortText });

export const descriptionSchema = z.object({
  node: shortText,
  /** The host's name in gossip. */
  member: shortText.default(""),
  /** null if the container is not on this host. */
  container: orNull(
    z.object({
      id: shortText,
      name: shortText,
      isRunning: z.boolean(),
      /** A paused container does not count as running. */
      isPaused: z.boolean(),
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
          gossipDigests: z.array(digestSchema).max(10_000).default([]),
          service: orNull(z.object({ name: shortText, virtualIp: orNull(ip) })),
        }),
      ),
      /** The TCP sockets that listen. */
      listeners: z.array(z.object({ address: ip, port })).max(1000),
      /** The TCP ports that the image or its user has named. */
      exposed: z.array(port).max(1000),
      /** Names with fewer dots than `ndots` are first searched in each domain of `search`. */
      resolver: z.object({ ndots: z.int(), search: z.array(shortText) }).default({ ndots: 0, search: [] }),
    }),
  ),
  /** The address at which this host's tunnels end. */
  dataPath: orNull(ip),
  /** The UDP port of tunnels; 0 if there is none. */
  dataPort: port.default(0),
  /** The host's clock, in milliseconds since 1970. */
  clockMs: z.number().default(0),
  /** The host's own addresses. */
  addresses: z.array(ip).default([]),
  /** Whether the host's firewall also filters packets that stay within a bridge. */
  filtersBridged: z.boolean().default(false),
  /** The maker of the machine, as its firmware names it. */
  vendor: shortText.default(""),
  /** The MTU of the interface with the data path address. */
  linkMtuBytes: z.int().optional(),
  /** Missing if the host has no WireGuard tunnels. */
  underlay: hostTunnelsMessage.optional(),
});
export type HostDescription = z.infer<typeof descriptionSchema>;
export type DescribedContainer = NonNullable<HostDescription["container"]>;

export const listeningSchema = z.object({ ticket: shortText, port });

/** The numbers of packets between the two hosts that this host's rules have seen. */
const framesMessage = z.object({
  out: z.int(),
  in: z.int(),
  /** The protocol's name for `unexpectedSources`. */
  strangers: z.array(ip).default([]),
});
export type FramesMessage = z.infer<typeof framesMessage>;

const framesSchema = framesMessage.transform(({ strangers, ...counts }) => ({
  ...counts,
  /** Addresses other than the other host's from which the other container's packets came. */
  unexpectedSources: strangers,
}));

export function framesMessageOf({ unexpectedSources, ...counts }: z.infer<typeof framesSchema>): FramesMessage {
  return { ...counts, strangers: unexpectedSources };
}

/** A response in the form in which it is sent. */
export type AsSent<T extends Reach | Received> = Omit<T, "frames"> & { readonly frames: FramesMessage | null };

/** The packets that this host has refused during the examination. */
const refusedSchema = z.object({
  /** The number of packets with a wrong checksum. */
  damaged: z.int(),
  /** The number of IPsec packets that no key could decrypt. */
  undecrypted: z.int(),
  /** The number of connections that found the application's queue full. */
  overflowed: z.int(),
});

// probe-series.ts explains the counts.
const amount = z.int().nonnegative();

const connectionSchema = z.object({
  address: ip,
  port,
  /** The best outcome of all attempts. */
  outcome: z.enum(["open", "refused", "silent"]),
  count: z.object({ tried: amount, opened: amount, refused: amount, crowded: amount, delayed: amount }),
});
export type Connection = z.infer<typeof connectionSchema>;

export const connectionsSchema = z.object({ connections: z.array(connectionSchema).max(100) });

const countsSchema = z.object({
  sizes: z
    .array(
      z.object({ bytes: amount, sent: amount, answered: amount, lost: amount, roundTripMs: z.number().optional() }),
    )
    .max(10),
  /** The largest probe that came back, if a thorough look has searched for it. */
  largestBytes: amount.optional(),
});

export const reachSchema = z.object({
  /** The response of the container's resolver for the other's name; undefined if it was not asked. */
  lookup: z.object({ isAnswered: z.boolean(), addresses: z.array(ip) }).optional(),
  /** For overlays: what the kernel knows about the way to the other container. */
  way: orNull(z.object({ mac: orNull(shortText), host: orNull(ip) })),
  /** For overlays between two hosts. */
  direct: z.object({ state: z.enum(["used", "possible", "unused"]), reason: z.string() }).optional(),
  /** For encrypted networks: the reason why nothing is sent to the other host. */
  sealFault: orNull(shortText),
  /** The sizes of the probes that were sent and answered, in bytes of the whole packet. */
  sent: z.array(z.int()),
  answered: z.array(z.int()),
  counts: countsSchema,
  connections: z.array(connectionSchema),
  frames: orNull(framesSchema),
  refused: refusedSchema,
  /**
   * The addresses and ports to which the container has so many connections that no source port is left for another one.
   */
  crowded: z.array(z.object({ address: ip, port, connections: z.int() })).default([]),
});
export type Reach = z.infer<typeof reachSchema>;

export const receivedSchema = z.object({
  sizes: z.array(z.int()),
  frames: orNull(framesSchema),
  refused: refusedSchema,
  /** The longest time in which weftd could not reply. */
  stalledMs: z.number(),
});
export type Received = z.infer<typeof receivedSchema>;

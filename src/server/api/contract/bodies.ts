// The bodies of requests. They have their own file because they are the only schemas of the contract that weftd loads.
import * as z from "zod";
import { port } from "../../../lib/api/bodies.ts";

export const deployPlanBody = z.object({
  removed: z.array(z.string()).max(1000).describe("The names of the services that are removed first."),
  networks: z
    .array(
      z.object({
        name: z.string(),
        labels: z.record(z.string(), z.string()).describe("The network's labels."),
        spec: z.record(z.string(), z.unknown()).optional().describe("As in Docker's API, to check its settings."),
      }),
    )
    .max(1000)
    .describe("New overlays."),
  services: z
    .array(z.record(z.string(), z.unknown()))
    .max(1000)
    .describe("Specs as in Docker's API, to create or update in this order."),
});

export const dataBody = z.object({ data: z.string().describe("The new data in base64.") });

export const rebalanceBody = z.object({
  services: z.array(z.string()).describe("Empty for all."),
  dryRun: z.boolean().describe("Only report what would move."),
});

export const loginBody = z.object({
  server: z.string().describe("The registry, or a path in it."),
  username: z.string().describe("The user at the registry."),
  password: z.string().describe("Its password or token."),
});
export const logoutBody = z.object({ server: z.string().describe("The registry, or a path in it.") });

export const underlayBody = z.object({
  subnet: z.string().optional().describe("A free IPv4 /16 for the hosts' tunnel addresses; at first 198.19.0.0/16."),
  port: port.optional().describe("The UDP port on all hosts; at first 51820. The tunnels can share 7946 with gossip."),
  fallbackPort: port
    .or(z.literal(0))
    .optional()
    .describe("A second port for hosts whose firewall blocks the first; 0 for none."),
  allowsPartial: z
    .boolean()
    .optional()
    .describe("Allow both dockerd nodes and nodes behind NAT, although they cannot reach each other."),
});

export const acceptDataBody = z.strictObject({ service: z.string().min(1).describe("The service that waits.") });
export const volumeBody = z.strictObject({
  name: z.string().min(1).describe("The volume."),
  service: z.string().min(1).optional().describe("Only for this service. By default for all that use the volume."),
});
export const useVolumeBody = volumeBody.extend({ node: z.string().min(1).describe("A node's name or ID.") });
export const moveVolumeBody = useVolumeBody.extend({
  detach: z.boolean().optional().describe("Respond as soon as the move starts."),
});

export const drainBody = z.strictObject({
  node: z.string().min(1).describe("The node's name or ID."),
  force: z.boolean().optional().describe("Has no effect: volumes always move."),
});

export const readmitBody = z.object({ node: z.string().describe("The node's name or ID.") });

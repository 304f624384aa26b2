import * as z from "zod";
import type { Operations } from "../../../lib/api/schema.ts";

const paths = z.array(z.string());
const contentEntry = z.object({
  path: z.string().describe("Empty for the folder itself. Parents come first."),
  kind: z.enum(["directory", "file", "link"]),
  value: z.string().describe("The SHA-256 of a file, or the target of a link."),
  mode: z.number().describe("The permission bits."),
  uid: z.number().describe("The owner's user ID."),
  gid: z.number().describe("The owner's group ID."),
});

export const deployOperations = {
  "GET /weft/deploy/image": {
    summary: "Look up an image in its registry, with the swarm's credentials",
    query: z.object({ name: z.string().describe("With a tag or a digest.") }),
    response: z.object({
      digest: z.string().describe("Such as `sha256:…`."),
      volumes: z.array(z.string()).describe("The paths of its `VOLUME`s."),
      variables: z.array(z.string()).optional().describe("As `NAME=VALUE`."),
      platforms: z
        .array(
          z.object({
            os: z.string().describe("Such as `linux`."),
            architecture: z.string().describe("Such as `arm64`."),
          }),
        )
        .optional()
        .describe("Those for which it exists."),
    }),
  },
  "POST /weft/deploy/pull": {
    summary: "Have a task's node get another image, with a 50-second timeout",
    query: z.object({
      task: z.string().describe("A task's ID. Its credentials are used, unless the swarm has a login."),
      image: z.string().describe("With a tag or a digest."),
    }),
    response: z.object({ error: z.string().optional().describe("Set if the node lacks it and cannot pull it.") }),
  },
  "GET /weft/deploy/adoption": {
    summary: "List the nodes whose anonymous volumes a service can keep",
    response: z.object({ nodeIds: z.array(z.string()) }),
  },
  "GET /weft/deploy/capabilities": {
    summary: "List the features that all managers support",
    response: z.object({
      capabilities: z
        .array(z.string())
        .describe("`weft run` needs `one-off`. With `port-takeover`, a published port can move without a gap."),
    }),
  },
  "GET /weft/deploy/pages": {
    summary: "Request the front page of each of a stack's HTTP routes from its tasks",
    query: z.object({ stack: z.string().describe("The stack's name.") }),
    response: z.object({
      pages: z
        .array(
          z.object({
            route: z.string().describe("Such as `shop.example.com/api`."),
            status: z.number().describe("502 or 504 without a response, and 508 if it redirects to itself."),
          }),
        )
        .describe("Without routes that have only wildcards, h2c, TLS passthrough, or no task that listens."),
      isComplete: z.boolean().describe("False if no node of a set of proxies has responded."),
    }),
  },
  "GET /weft/deploy/requests": {
    summary: "Count what became of a service's HTTP requests in each of the last seconds",
    query: z.object({
      service: z.string().describe("The service's name."),
      seconds: z.string().describe("How many seconds, from 1 to 300."),
    }),
    response: z.object({
      seconds: z
        .array(
          z.object({
            startMs: z.number().describe("The start of the second, in milliseconds since 1970."),
            requests: z.number().describe("Without those that got status 503."),
            failed: z.number().describe("They got another 5xx status, or were cancelled after 3 seconds."),
            slow: z.number().describe("They got a good response after more than 3 seconds."),
            unanswered: z.number().describe("They still wait for a response."),
            totalMs: z.number().optional().describe("The sum of the times until the good responses began."),
          }),
        )
        .describe("The oldest first. Seconds without requests, and nodes that do not respond, are left out."),
      nowMs: z.number().describe("The manager's time."),
    }),
  },
  "GET /weft/deploy/ports": {
    summary: "List the TCP ports on which a task listens",
    query: z.object({ task: z.string().describe("A task's ID.") }),
    response: z.object({ ports: z.array(z.number()).describe("Without those on loopback addresses.") }),
  },
  "GET /weft/logs": {
    summary: "Stream the output of a stack's services",
    stream: "lines",
    query: z.object({
      stack: z.string().describe("The stack's name."),
      services: z.string().optional().describe("Only these services, with commas between their full names."),
      requests: z
        .boolean()
        .optional()
        .describe(
          "Instead, the HTTP proxies' lines about these services, and their errors, with the slot `proxy`. `tail` then also counts the lines about other services.",
        ),
      since: z.string().optional().describe("Only lines since this time: RFC 3339 or Unix time."),
      tail: z.number().optional().describe("Only the last lines of all tasks together, sorted by time."),
      follow: z.boolean().optional().describe("Also stream new lines."),
      removed: z.boolean().optional().describe("Also the lines of removed tasks, which `weft.logs.keep` has kept."),
    }),
    response: z.object({
      service: z.string().describe("The service's full name."),
      slot: z.string().describe("The replica's number, or else the start of the task's ID."),
      taskId: z.string().describe("The task that has written the line."),
      time: z.string().describe("RFC 3339 in UTC, with nanoseconds."),
      stream: z.enum(["stdout", "stderr"]),
      text: z.string().describe("With its line feed."),
    }),
  },
  "GET /weft/deploy/volume": {
    summary: "Measure one volume on a node, with a 20-second timeout",
    query: z.object({
      name: z.string().describe("A named or anonymous volume."),
      node: z.string().describe("A node name or ID."),
    }),
    response: z.object({ sizeBytes: z.number().describe("On disk.") }),
  },
  "GET /weft/deploy/path": {
    summary: "Check whether a host path on a node has files",
    query: z.object({
      path: z.string().describe("An absolute path."),
      node: z.string().describe("A node name or ID."),
    }),
    response: z.object({ isEmpty: z.boolean().describe("Also if it does not exist.") }),
  },
  "POST /weft/deploy/content": {
    summary:
      "Compare a folder with its volume. The file is JSON with `entries`, the paths `overwrite` and `mounted`, and `ownUid`",
    upload: true,
    query: z.object({ name: z.string().describe("The volume."), node: z.string().describe("A node name or ID.") }),
    response: z.object({
      version: z.string().describe("It changes when the volume is updated, moved or restored."),
      comparedAtMs: z.number().describe("The node's time, in milliseconds since 1970."),
      isEmpty: z.boolean().describe("Whether the volume has no files."),
      image: z.string().describe("The image whose files the volume has got last, if any."),
      refusedImage: z.string().describe("A later image that it has refused, for example after a conflict, if any."),
      entries: z.array(contentEntry).describe("The entries to send."),
      changed: paths,
      missing: paths.describe("Sent before, and not in the request."),
      conflicts: paths.describe("Changed in the request, and by a container."),
    }),
  },
} satisfies Operations;

import { hostNamespacePath } from "../../../core/network/mod.ts";
import { drained } from "../../../lib/api/backpressure.ts";
import type { Accept, Call, EquivalentRequest, RouteFor } from "../../../lib/api/call.ts";
import { jsonBytes } from "../../../lib/api/call.ts";
import { contractRoutes } from "../../../lib/api/contract-routes.ts";
import { formatVersion } from "../../../lib/api/version.ts";
import { invalid, messageOf } from "../../../lib/base/errors.ts";
import { OnDispose } from "../../../lib/base/on-dispose.ts";
import { wireConfirmation } from "../../../lib/base/weft-0.9/capture-summary.ts";
import { encodeFrame } from "../../../lib/wire/http/mod.ts";
import type { RouteModules } from "../../../swarm/feature/mod.ts";
import { namespaceToCapture, type Send, startTcpdump, wireFilter } from "../mod.ts";
import type { CaptureSummary, captureOperations } from "./contract.ts";

const { streamRoute } = contractRoutes<typeof captureOperations, RouteModules>();

/** Weft's own API for `weft capture`. `remote-tasks/` takes it to the tasks of other nodes. */
export const captureRoutes: readonly RouteFor<RouteModules>[] = [
  { ...streamRoute("POST /weft/containers/{id}/capture", { hijack: capture }), authorizedAs: asExec },
];

/** The exec that would show the same packets. */
function asExec({ version, params, query }: Pick<Call, "version" | "params" | "query">): EquivalentRequest {
  return {
    uri: `/v${formatVersion(version)}/containers/${encodeURIComponent(params["id"] ?? "")}/exec`,
    body: {
      Cmd: ["tcpdump", "--", query.text("filter")],
      User: "root",
      Privileged: query.flag("privileged"),
      AttachStdout: true,
    },
  };
}

async function capture({ params, query, gone }: Call, modules: RouteModules, accept: Accept): Promise<undefined> {
  const { containers, networks, clock } = modules;
  const record = containers.find(params["id"] ?? "");
  const ofContainer = namespaceToCapture(record, { networks, isPrivileged: query.flag("privileged") });
  const isWire = query.flag("wire");
  // A filter could close the parentheses of ours, and select any packet of the host.
  if (isWire && query.text("filter") !== "") throw invalid("a capture on the wire takes no filter");
  const namespacePath = isWire ? hostNamespacePath() : ofContainer;
  const filter = isWire ? await wireFilter(record, networks) : query.text("filter");
  const format = query.flag("pcap") ? "pcap" : "lines";

  const stop = new AbortController();
  using _stopping = new OnDispose(() => stop.abort());

  // tcpdump would keep the namespace of a stopped container, and wait there for ever.
  let hasContainerStopped = false;
  containers.wait(record.id, "not-running", stop.signal).then(
    () => {
      hasContainerStopped = true;
      stop.abort();
    },
    () => stop.abort(),
  );

  using tcpdump = await startTcpdump({ namespacePath, filter, format }, clock, gone);
  modules.publishForContainer(record, "capture", { filter });

  const connection = accept(false);
  const { stream } = connection;
  stream.once("end", () => stop.abort()).resume();
  const send: Send = (bytes) => (stream.write(encodeFrame(1, bytes)) ? undefined : drained(stream));

  try {
    const droppedPackets = await tcpdump.copy(send, stop.signal);
    const summary: CaptureSummary = { droppedPackets, hasContainerStopped, ...wireConfirmation(isWire) };
    stream.write(encodeFrame(2, jsonBytes(summary)));
  } catch (error) {
    stream.write(encodeFrame(3, Buffer.from(messageOf(error))));
  }
  connection.end();
  return undefined;
}

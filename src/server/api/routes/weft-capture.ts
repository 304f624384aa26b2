import { namespaceToCapture, type Send, startTcpdump } from "../../../features/capture/mod.ts";
import { messageOf } from "../../../lib/base/errors.ts";
import { OnDispose } from "../../../lib/base/on-dispose.ts";
import { encodeFrame } from "../../../lib/wire/http/mod.ts";
import { jsonBytes } from "../body.ts";
import type { Accept, Call, EquivalentRequest, Route } from "../call.ts";
import type { CaptureSummary } from "../contract/mod.ts";
import type { ApiModules } from "../modules.ts";
import { formatVersion } from "../version.ts";
import { publishForContainer } from "./container-event.ts";
import { streamRoute } from "./contract-route.ts";
import { drained } from "./stream-pump.ts";

/** Weft's own API for `weft capture`. `remote-tasks/` takes it to the tasks of other nodes. */
export const weftCaptureRoutes: readonly Route[] = [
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

async function capture({ params, query, gone }: Call, modules: ApiModules, accept: Accept): Promise<undefined> {
  const { containers, networks, clock } = modules;
  const record = containers.find(params["id"] ?? "");
  const namespacePath = namespaceToCapture(record, { networks, isPrivileged: query.flag("privileged") });
  const filter = query.text("filter");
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
  publishForContainer(modules, record, "capture", { filter });

  const connection = accept(false);
  const { stream } = connection;
  stream.once("end", () => stop.abort()).resume();
  const send: Send = (bytes) => (stream.write(encodeFrame(1, bytes)) ? undefined : drained(stream));

  try {
    const droppedPackets = await tcpdump.copy(send, stop.signal);
    const summary: CaptureSummary = { droppedPackets, hasContainerStopped };
    stream.write(encodeFrame(2, jsonBytes(summary)));
  } catch (error) {
    stream.write(encodeFrame(3, Buffer.from(messageOf(error))));
  }
  connection.end();
  return undefined;
}

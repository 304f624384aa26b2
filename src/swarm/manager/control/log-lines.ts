import { create } from "@bufbuild/protobuf";
import { type Timestamp, TimestampSchema } from "@bufbuild/protobuf/wkt";
import { formatNanoTime, nanoTimeOf, parseNanoTime } from "../../../lib/base/go-time.ts";
import {
  type LogMessage,
  LogStream,
  type LogSubscriptionOptions,
  LogSubscriptionOptionsSchema,
} from "../../../lib/wire/gen/swarm_logbroker_pb.ts";
import type { ServiceLogLine, ServiceLogOptions } from "../../shared/node-streams.ts";

const nanosPerSecond = 1_000_000_000n;

/** Encodes the API's options: a tail of n lines is -(n+1), 0 means everything. */
export function encodeLogOptions(options: ServiceLogOptions): LogSubscriptionOptions {
  const streams = [...(options.stdout ? [LogStream.STDOUT] : []), ...(options.stderr ? [LogStream.STDERR] : [])];
  const { since } = options;
  return create(LogSubscriptionOptionsSchema, {
    streams,
    follow: options.follow,
    weftRemovedTasks: options.removedTasks === true,
    tail: options.tail === undefined ? 0n : BigInt(-(options.tail + 1)),
    ...(since === undefined ? {} : { since: parseNanoTime(since) }),
  });
}

/** A node's message as a line; undefined if it does not name its task. */
export function decodeLogLine(message: LogMessage): ServiceLogLine | undefined {
  const { context, timestamp, stream, data, attrs } = message;
  if (context === undefined) return undefined;
  return {
    serviceId: context.serviceId,
    nodeId: context.nodeId,
    taskId: context.taskId,
    stream: stream === LogStream.STDERR ? "stderr" : "stdout",
    time: formatNanoTime(timestamp ?? create(TimestampSchema)),
    data,
    attributes: Object.fromEntries(attrs.map(({ key, value }) => [key, value])),
  };
}

export function encodeTime(nanos: bigint): Timestamp {
  return create(TimestampSchema, nanoTimeOf(nanos));
}

export function nanosOfTimestamp({ seconds, nanos }: Pick<Timestamp, "seconds" | "nanos">): bigint {
  return seconds * nanosPerSecond + BigInt(nanos);
}

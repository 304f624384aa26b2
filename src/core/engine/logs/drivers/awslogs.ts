import { shownUrl } from "../../../../lib/base/shown-url.ts";
import { regularExpression } from "../regular-expression.ts";
import { type AwsCredentials, findCredentials, queryInstanceMetadata, signed } from "./aws-account.ts";
import { describe, fieldsOf, HttpClient, type HttpRequest } from "./http.ts";
import { flagOf, type Options, refuse } from "./options.ts";
import type { Destination, Message, Sink, SinkContext } from "./sink.ts";

/** The events of one request must be within a day. The size of a batch is far below CloudWatch's other limits. */
const spanMs = 23 * 3_600_000;
/** Amazon offers new credentials at least five minutes before the old ones end. */
const credentialsMs = 4 * 60_000;

const months = "January February March April May June July August September October November December".split(" ");
const days = "Monday Tuesday Wednesday Thursday Friday Saturday Sunday".split(" ");
/** The pattern for each letter of `awslogs-datetime-format`. */
const timePatterns: Readonly<Record<string, string>> = {
  A: days.join("|"),
  a: days.map((day) => day.slice(0, 3)).join("|"),
  w: "[0-6]",
  d: "0[1-9]|[12]\\d|3[01]",
  B: months.join("|"),
  b: months.map((month) => month.slice(0, 3)).join("|"),
  m: "0[1-9]|1[0-2]",
  Y: "\\d{4}",
  y: "\\d{2}",
  H: "[01]\\d|2[0-3]",
  I: "0\\d|1[0-2]",
  p: "[AP]M",
  M: "[0-5]\\d",
  S: "[0-5]\\d",
  f: "\\d{6}",
  L: "\\.\\d{3}",
  z: "[+-]\\d{4}",
  Z: "[A-Z]{1,4}T",
  j: "[0-3]\\d\\d",
};

interface LogEvent {
  message: string;
  readonly timestamp: number;
  /** The index of its first message. */
  readonly first: number;
}

/** Puts events into a stream of Amazon CloudWatch Logs. */
export function openAwslogs({ options, tag }: Destination, context: SinkContext): Sink {
  const beginning = beginningOf(options);
  const stream = { logGroupName: options["awslogs-group"], logStreamName: options["awslogs-stream"] || tag };
  const client = new HttpClient(context.environment());
  const call = callerOf(options, { ...context, client });
  let isCreated = flagOf(options, "awslogs-create-stream") === false;
  const create = async (signal: AbortSignal) => {
    const exists = "ResourceAlreadyExistsException";
    const missing = flagOf(options, "awslogs-create-group") ? ["ResourceNotFoundException"] : [];
    const problem = await call({ action: "CreateLogStream", input: stream, expected: [exists, ...missing] }, signal);
    if (problem === undefined || problem.type === exists) return;
    await call({ action: "CreateLogGroup", input: { logGroupName: stream.logGroupName }, expected: [exists] }, signal);
    await call({ action: "CreateLogStream", input: stream, expected: [exists] }, signal);
  };
  return {
    pauseMs: 1000 * Number(options["awslogs-force-flush-interval-seconds"] || 5),
    take(messages, isAll) {
      const events = eventsOf(messages, beginning);
      const late = events.find(({ timestamp }) => Math.abs(timestamp - (events[0]?.timestamp ?? 0)) > spanMs / 2);
      const mayGrow = !isAll && (beginning !== undefined || messages.at(-1)?.part?.isLast === false);
      return (late ?? (mayGrow ? events.at(-1) : undefined))?.first ?? messages.length;
    },
    async send(messages, signal) {
      const logEvents = eventsOf(messages, beginning)
        .filter(({ message }) => message !== "")
        .map(({ message, timestamp }) => ({ message, timestamp }))
        .toSorted((a, b) => a.timestamp - b.timestamp);
      if (logEvents.length === 0) return;
      if (!isCreated) await create(signal);
      isCreated = true;
      const expected = ["InvalidParameterException"];
      const problem = await call({ action: "PutLogEvents", input: { ...stream, logEvents }, expected }, signal);
      if (problem !== undefined) context.onRefusal(problem.text);
    },
    [Symbol.dispose]: () => client[Symbol.dispose](),
  };
}

/** The pattern of a line that begins an event; undefined if every line does. */
function beginningOf(options: Options): RegExp | undefined {
  const byTime = options["awslogs-datetime-format"]?.replace(
    /%(.)/g,
    (_, letter) => `(?:${timePatterns[letter] ?? ""})`,
  );
  const pattern = byTime || options["awslogs-multiline-pattern"];
  return pattern ? regularExpression(pattern) : undefined;
}

/** Joins the parts of long lines, and the lines of an event. */
function eventsOf(messages: readonly Message[], beginning: RegExp | undefined): readonly LogEvent[] {
  const events: LogEvent[] = [];
  for (const [first, { text, time, part }] of messages.entries()) {
    const last = events.at(-1);
    const isRest = part !== undefined && part.id === messages[first - 1]?.part?.id;
    // compat: with a pattern every line keeps its newline.
    const message = beginning === undefined || part?.isLast === false ? text : `${text}\n`;
    if (last !== undefined && (isRest || beginning?.test(text) === false)) last.message += message;
    else events.push({ message, timestamp: Date.parse(time), first });
  }
  return events;
}

/** Returns a function that calls CloudWatch. It returns the problems that are expected, and throws the others. */
function callerOf(options: Options, context: SinkContext & { readonly client: HttpClient }) {
  const { clock, client } = context;
  const environment = context.environment();
  const endpoint = options["awslogs-endpoint"];
  if (endpoint && !/^https?:$/.test(URL.parse(endpoint)?.protocol ?? "")) {
    refuse(`awslogs-endpoint "${shownUrl(endpoint)}" must begin with https:// or http://`);
  }
  let region = options["awslogs-region"] || environment["AWS_REGION"];
  if (region && !/^[\w-]+$/.test(region)) refuse(`"${region}" is not the name of an AWS region`);
  let known: { readonly credentials: AwsCredentials; readonly until: number } | undefined;
  return async (
    { action, input, expected }: { readonly action: string; readonly input: object; readonly expected: string[] },
    signal: AbortSignal,
  ): Promise<{ readonly type: string; readonly text: string } | undefined> => {
    region ||= await queryInstanceMetadata(environment, "placement/region", signal);
    if (known === undefined || clock.now() > known.until) {
      known = {
        credentials: await findCredentials({ options, environment }, signal),
        until: clock.now() + credentialsMs,
      };
    }
    const url = endpoint || `https://logs.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
    const headers = {
      "content-type": "application/x-amz-json-1.1",
      "x-amz-target": `Logs_20140328.${action}`,
      ...(options["awslogs-format"] && { "x-amzn-logs-format": options["awslogs-format"] }),
    };
    const request: HttpRequest = { method: "POST", url, headers, body: JSON.stringify(input) };
    const by = { credentials: known.credentials, region, service: "logs", now: clock.wall() };
    const response = await client.ask(signed(request, by), signal);
    // CloudWatch accepts a request and leaves out the events that are too old or too new.
    if (response.text.includes('"rejectedLogEventsInfo":{')) context.onRefusal(describe(request, response));
    if (response.status === 200) return undefined;
    const type = fieldsOf(response.text)["__type"]?.replace(/.*#/, "") ?? "";
    const text = `${action}: ${describe(request, response)}`;
    if (!expected.includes(type)) throw new Error(text);
    return { type, text };
  };
}

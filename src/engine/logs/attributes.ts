import { expandTemplate, type TemplateFunction } from "../../base/go-template.ts";
import type { SenderName } from "./drivers/options.ts";
import type { Destination } from "./drivers/sink.ts";
import { regularExpression } from "./regular-expression.ts";

/** The facts about a container that a log's attributes can contain. */
export interface LogSubject {
  readonly id: string;
  readonly name: string;
  readonly imageId: string;
  readonly imageName: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly env: readonly string[];
  readonly command: string;
  readonly createdAt: string;
  /** The name of the host, not of the container. */
  readonly hostname: string;
}

type Options = Readonly<Record<string, string>>;

/**
 * The attributes that `--log-opt labels`, `labels-regex`, `env`, `env-regex` and `tag` add to every line, for `docker
 * logs --details`; undefined: none.
 * @throws {EngineError} `invalid` for an invalid pattern or tag.
 */
export function logAttributes(options: Options, subject: LogSubject): Readonly<Record<string, string>> | undefined {
  const attributes = chosenAttributes(options, subject);
  const tag = expandTag(options["tag"] ?? "", subject);
  if (tag !== "") attributes["tag"] = tag;
  return Object.keys(attributes).length === 0 ? undefined : attributes;
}

/** Collects the facts for a driver that sends a container's output. */
export function destinationOf(
  { driver, options }: { readonly driver: SenderName; readonly options: Options },
  subject: LogSubject,
): Destination {
  const { labels: _labels, env: _env, ...facts } = subject;
  const tag = expandTag(options["tag"] || (driver === "awslogs" ? "{{.FullID}}" : "{{.ID}}"), subject);
  return { ...facts, driver, options, tag, attributes: chosenAttributes(options, subject) };
}

function chosenAttributes(options: Options, subject: LogSubject): Record<string, string> {
  const environment = Object.fromEntries(
    subject.env.map((variable) => {
      const at = variable.indexOf("=");
      return at < 0 ? [variable, ""] : [variable.slice(0, at), variable.slice(at + 1)];
    }),
  );
  return {
    ...chosen(subject.labels, options["labels"], options["labels-regex"]),
    ...chosen(environment, options["env"], options["env-regex"]),
  };
}

function chosen(
  from: Readonly<Record<string, string>>,
  names: string | undefined,
  pattern: string | undefined,
): Record<string, string> {
  const wanted = new Set(names?.split(",") ?? []);
  const matching = pattern === undefined || pattern === "" ? undefined : regularExpression(pattern);
  return Object.fromEntries(Object.entries(from).filter(([name]) => wanted.has(name) || matching?.test(name) === true));
}

function expandTag(template: string, subject: LogSubject): string {
  const { id, name, imageId, imageName } = subject;
  const fields = {
    ID: id.slice(0, 12),
    FullID: id,
    ContainerID: id,
    Name: name,
    ContainerName: `/${name}`,
    ImageID: imageId.replace(/^sha256:/, "").slice(0, 12),
    ImageFullID: imageId,
    ContainerImageID: imageId,
    ImageName: imageName,
    ContainerImageName: imageName,
    Command: subject.command,
    ContainerLabels: new Map(Object.entries(subject.labels)),
    Hostname: subject.hostname,
    DaemonName: "docker",
  };
  return expandTemplate(template, { fields, functions: tagFunctions });
}

const tagFunctions: Readonly<Record<string, TemplateFunction>> = {
  lower: ([text = ""]) => text.toLowerCase(),
  upper: ([text = ""]) => text.toUpperCase(),
  title: ([text = ""]) => text.replace(/\b[a-z]/g, (letter) => letter.toUpperCase()),
  truncate: ([text = "", length]) => text.slice(0, Number(length)),
};

/** The attributes as `--details` shows them: sorted, and encoded as in a URL. */
export function detailsText(attributes: Readonly<Record<string, string>>): string {
  return Object.entries(attributes)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => `${queryEscape(name)}=${queryEscape(value)}`)
    .join(",");
}

/** Does the same as Go's url.QueryEscape. */
function queryEscape(text: string): string {
  const special = (character: string) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`;
  return encodeURIComponent(text)
    .replaceAll("%20", "+")
    .replace(/[!'()*]/g, special);
}

import { prefixOf } from "../../base/labels/read.ts";
import { labelTable } from "../../base/labels/table.ts";
import type { ServicePort } from "../../network/mod.ts";
import type { Annotations } from "../../wire/gen/swarm_types_pb.ts";

const prefix = prefixOf("weft.port.NAME");

/** The named ports in a service's labels. Invalid labels are ignored, because other engines' managers accept them. */
export function namedPorts(annotations: Pick<Annotations, "labels"> | undefined): readonly ServicePort[] {
  return Object.entries(annotations?.labels ?? {}).flatMap(([label, text]) => {
    const name = label.startsWith(prefix) ? label.slice(prefix.length) : "";
    const port = name === "" ? undefined : labelTable["weft.port.NAME"].grammar.parse(text);
    return port === undefined ? [] : { name, protocol: port.protocol, targetPort: port.number, publishedPort: 0 };
  });
}

/** @throws {SyntaxError} for a port without a name. */
export function checkNamedPorts(annotations: Pick<Annotations, "labels"> | undefined): void {
  if (!Object.hasOwn(annotations?.labels ?? {}, prefix)) return;
  throw new SyntaxError(`label ${prefix}: the port's name is missing, as in ${prefix}http`);
}

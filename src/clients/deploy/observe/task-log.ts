import { messageOf } from "../../../lib/base/errors.ts";
import type { DockerApi, Task } from "./docker-api.ts";

const lineCount = 20;
/** Without a terminal, each part of the output follows a header whose last four bytes are its length. */
const headerBytes = 8;

/** The last lines of a task's output. Never rejects. */
export async function lastLogLines(api: DockerApi, task: Task): Promise<readonly string[]> {
  try {
    const data = await api.bytes(`/tasks/${task.ID}/logs?stdout=1&stderr=1&tail=${lineCount}`);
    const text = (task.Spec.ContainerSpec.TTY === true ? data : withoutHeaders(data)).toString().trimEnd();
    return text === "" ? [] : text.split(/\r?\n/);
  } catch (error) {
    return [`(cannot read the log: ${messageOf(error)})`];
  }
}

function withoutHeaders(data: Buffer): Buffer {
  const parts: Buffer[] = [];
  for (let offset = 0; offset + headerBytes <= data.length;) {
    const end = offset + headerBytes + data.readUInt32BE(offset + 4);
    parts.push(data.subarray(offset + headerBytes, end));
    offset = end;
  }
  return Buffer.concat(parts);
}

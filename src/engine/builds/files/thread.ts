// The thread that works on a build's files, so that large builds don't delay what else weftd does.
import { parentPort } from "node:worker_threads";
import { EngineError, messageOf } from "../../../base/errors.ts";
import { NothingSelected } from "./select.ts";
import { type FilesTask, perform } from "./tasks.ts";
import type { TaskReply } from "./threads.ts";

const port = parentPort;
if (port === null) throw new Error("thread.ts runs as a worker thread only");

function response(task: FilesTask): TaskReply {
  try {
    return { kind: "done", result: perform(task, (bytes) => port?.postMessage(bytes)) };
  } catch (error) {
    if (error instanceof NothingSelected) return { kind: "nothing", source: error.source };
    const code = error instanceof EngineError ? error.code : "internal";
    return { kind: "failed", code, message: messageOf(error), errno: (error as NodeJS.ErrnoException).code };
  }
}

port.on("message", (task: FilesTask) => port.postMessage(response(task)));

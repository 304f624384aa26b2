// A manager's end of the call that carries one request to a task's node.
import { addAbortListener } from "node:events";
import { PassThrough, type Writable } from "node:stream";
import { unlessMissing } from "../../../../lib/api/errors.ts";
import { withSignal } from "../../../../lib/base/async.ts";
import { EngineError, hasCode, messageOf } from "../../../../lib/base/errors.ts";
import { visible } from "../../../../lib/base/foreign-text.ts";
import {
  type ForwardedRequest_Head,
  type ForwardedResponse,
  TaskCalls,
} from "../../../../lib/wire/gen/node_tasks_pb.ts";
import type { Task } from "../../../../lib/wire/gen/swarm_objects_pb.ts";
import { checkCallable, type Fields, nameOfNode, taskName } from "../../../../swarm/shared/mod.ts";
import type { ApiModules } from "../../modules.ts";

/** This is longer than a manager waits for a leader, whose absence has a better message. */
const acceptTimeoutMs = 15_000;

interface NodeRequest {
  readonly task: Task;
  readonly head: Fields<ForwardedRequest_Head>;
}

export interface NodeCall {
  /** Takes the bytes that follow the request's head. */
  readonly input: Writable;
  readonly responses: AsyncGenerator<ForwardedResponse>;
  /** Makes an error that names the task and its node. */
  failure(reason: string): EngineError;
}

/** Sends the head of a request. The call lasts until `gone` aborts or the node has sent everything. */
export async function callNode(
  { swarm, clock }: Pick<ApiModules, "swarm" | "clock">,
  { task, head }: NodeRequest,
  gone: AbortSignal,
): Promise<NodeCall> {
  const node = await unlessMissing(swarm.findNode(task.nodeId));
  const subject = `task ${taskName(task)} on node ${visible(nameOfNode(node ?? { id: task.nodeId }))}`;
  const input = new PassThrough();
  addAbortListener(gone, () => input.destroy());

  async function* requests() {
    yield { head };
    for await (const data of input as AsyncIterable<Buffer>) yield { data };
  }

  async function* responses(): AsyncGenerator<ForwardedResponse> {
    try {
      checkCallable(node);
      const call = swarm.nodeClient(TaskCalls, task.nodeId).forward(requests(), gone)[Symbol.asyncIterator]();
      const timeout = clock.timeout(acceptTimeoutMs);
      await withSignal(call.next(), timeout).catch((error: unknown) => {
        throw timeout.aborted ? new EngineError("unavailable", `no answer within ${acceptTimeoutMs / 1000} s`) : error;
      });
      yield* { [Symbol.asyncIterator]: () => call };
    } catch (cause) {
      // The node's own errors keep Docker's words.
      const code = (["unavailable", "unsupported"] as const).find((one) => hasCode(cause, one));
      if (code === undefined && !gone.aborted) throw cause;
      throw new EngineError(code ?? "unavailable", `cannot reach ${subject}: ${messageOf(cause)}`, { cause });
    }
  }

  return {
    input,
    responses: responses(),
    failure: (reason) => new EngineError("internal", `invalid response for ${subject}: ${reason}`),
  };
}

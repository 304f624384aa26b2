import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createRouterTransport } from "@connectrpc/connect";
import { systemClock } from "../../base/clock.ts";
import { EngineError } from "../../base/errors.ts";
import { silentLog } from "../../base/log.ts";
import { seededRandom } from "../../base/random.ts";
import { NodeQueries } from "../../manager/control/node-queries.ts";
import { Questions } from "../../wire/gen/questions_pb.ts";
import { serveQueries } from "./serve-queries.ts";

describe("queries to nodes", () => {
  const { signal } = new AbortController();
  const open = () => {
    const questions = new NodeQueries({ random: seededRandom(1), clock: systemClock });
    const as = (nodeId: string) =>
      createRouterTransport((router) => {
        router.service(Questions, {
          listen: (_request, context) => questions.listen(nodeId, context.signal),
          answer: (request) => {
            questions.resolve(nodeId, request);
            return {};
          },
        });
      });
    return { questions, as };
  };
  const listening = async (questions: NodeQueries, nodeId: string) => {
    for (;;) {
      try {
        return await questions.query(nodeId, "ready?");
      } catch (error) {
        if (!(error instanceof EngineError && error.code === "unsupported")) throw error;
        await new Promise(setImmediate);
      }
    }
  };

  it("are answered by the node that was asked, and its errors come back", async () => {
    const { questions, as } = open();
    const stop = new AbortController();
    const answer = async (text: string) => {
      if (text === "fail") throw new Error("no such container");
      return `${text} yes`;
    };
    const serving = serveQueries(as("a"), { handleQuery: answer, log: silentLog }, stop.signal);
    assert.equal(await listening(questions, "a"), "ready? yes");
    await assert.rejects(questions.query("a", "fail"), /^EngineError: no such container$/);
    await assert.rejects(questions.query("b", "ready?"), /it does not run Weft/);
    stop.abort(new Error("over"));
    await assert.rejects(serving);
  });

  it("take no response of another node", async () => {
    const { questions } = open();
    const requested = questions.listen("a", signal);
    const first = requested.next();
    const answer = questions.query("a", "secret?");
    const { value } = await first;
    assert.throws(() => questions.resolve("b", { id: value?.id ?? "", text: "forged", error: "" }), /not found/);
    questions.resolve("a", { id: value?.id ?? "", text: "true", error: "" });
    assert.equal(await answer, "true");
  });
});

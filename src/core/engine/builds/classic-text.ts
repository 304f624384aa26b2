import { StringDecoder } from "node:string_decoder";
import type { Progress } from "../engine.ts";
import type { BuildEvent, BuildTask } from "./events.ts";
import { type LintWarning, rules } from "./plan/lint.ts";

const shortId = 12;
/** compat: BuildKit's limit for the output of a step. Here only steps that wait for their turn have one. */
const maxWaiting = 2 << 20;

/** A step whose text has not appeared yet, at least not all of it. */
interface OpenStep {
  readonly decoder: StringDecoder;
  readonly waiting: string[];
  waitingLength: number;
  isEnded: boolean;
}

/**
 * Prints a build as Docker's classic builder does, whose text scripts read. Stages may run side by side, but their
 * steps appear one after another.
 */
export class ClassicText {
  readonly #open = new Map<number, OpenStep>();
  #stepCount = 0;
  /** The step whose text appears now. */
  #current = 1;

  /** @returns what to send to the client now. */
  report(event: BuildEvent): readonly Progress[] {
    switch (event.kind) {
      case "dockerfile":
      case "pushed":
        return [];
      case "advice":
        return adviceText(event.advice);
      case "planned":
        this.#stepCount = event.stepCount;
        return [];
      case "begin":
        return this.#write(
          event.task,
          () => `Step ${event.task.step?.number}/${this.#stepCount} : ${event.task.step?.text}\n`,
        );
      case "output":
        return this.#write(event.task, ({ decoder }) => decoder.write(Buffer.from(event.data)));
      case "end": {
        const { task, isCached = false, id } = event;
        const lines = `${isCached ? " ---> Using cache\n" : ""}${id === undefined ? "" : ` ---> ${shorten(id)}\n`}`;
        return [...this.#write(task, () => lines), ...this.#end(task)];
      }
      case "fail":
        // The build ends, so no other step has to be waited for.
        return this.#takeWaiting(event.task.step?.number);
      case "transfer":
        return [event.progress];
      case "warning":
        return [{ stream: `[Warning] ${event.text}\n` }];
      case "built":
        return [
          { aux: { ID: event.id } },
          { stream: `Successfully built ${shorten(event.id)}\n` },
          ...event.tags.map((tag) => ({ stream: `Successfully tagged ${tag}\n` })),
        ];
    }
  }

  #write({ step }: BuildTask, write: (open: OpenStep) => string): readonly Progress[] {
    if (step === undefined) return [];
    const beginning = { decoder: new StringDecoder("utf8"), waiting: [], waitingLength: 0, isEnded: false };
    const open: OpenStep = this.#open.getOrInsert(step.number, beginning);
    const text = write(open);
    if (step.number === this.#current) return text === "" ? [] : [{ stream: text }];
    if (open.waitingLength <= maxWaiting) {
      open.waitingLength += text.length;
      open.waiting.push(open.waitingLength > maxWaiting ? "\n[output clipped, log limit 2MiB reached]\n" : text);
    }
    return [];
  }

  /** Goes on to the next step, and past all that have ended already. */
  #end({ step }: BuildTask): readonly Progress[] {
    const ended = this.#open.get(step?.number ?? 0);
    if (ended === undefined) return [];
    ended.isEnded = true;
    const output: Progress[] = [];
    while (this.#open.get(this.#current)?.isEnded === true) {
      this.#open.delete(this.#current++);
      output.push(...this.#takeWaiting(this.#current));
    }
    return output;
  }

  #takeWaiting(number = 0): readonly Progress[] {
    const text = this.#open.get(number)?.waiting.splice(0).join("") ?? "";
    return text === "" ? [] : [{ stream: text }];
  }
}

/** compat: the classic builder only knows this one rule. */
function adviceText({ rule, text, lines, instruction }: LintWarning): readonly Progress[] {
  if (rule === "RefusedByDocker") return [{ stream: `[Warning] ${text} (line ${lines.first})\n` }];
  if (rule !== "NoEmptyContinuation") return [];
  const texts = [`Empty continuation line found in: ${instruction}`, `${rules[rule]}.`];
  return texts.map((text) => ({ stream: `[WARNING]: ${text}\n` }));
}

function shorten(id: string): string {
  return id.replace("sha256:", "").slice(0, shortId);
}

import { EngineError } from "../../../base/errors.ts";
import { suggestion } from "../../dockerfile/flags.ts";
import type { Dockerfile, Instruction, Stage } from "../../dockerfile/model.ts";
import { expandIfPossible } from "../../dockerfile/variables.ts";
import { parsePlatform, parseReference } from "../../images/mod.ts";
import type { StageState } from "./apply.ts";
import type { Warn } from "./lint.ts";
import type { Parameter } from "./plan.ts";

const secret = /(?:_|^)(?:apikey|auth|credentials?|key|password|pword|passwd|secret|token)(?:_|$)/i;
const noSecret = /(?:_|^)public(?:_|$)/i;

/** Checks what a Dockerfile looks like, whatever its target needs. Pure. */
export function checkWriting({ stages }: Dockerfile, report: Warn): void {
  const names = new Set<string>();
  const all = stages.flatMap((stage) => [stage, ...stage.instructions]);
  const words = all.map(({ text }) => wordOf(text));
  const count = (isSame: (word: string) => boolean) => words.filter(isSame).length;
  const isMostlyLower = count((word) => word === word.toLowerCase()) > count((word) => word === word.toUpperCase());
  for (const one of all) {
    const word = wordOf(one.text);
    const [wanted, casing] = isMostlyLower ? [word.toLowerCase(), "lowercase"] : [word.toUpperCase(), "uppercase"];
    if (word !== wanted) {
      report(
        "ConsistentInstructionCasing",
        `Command '${word}' should match the case of the command majority (${casing})`,
        one,
      );
    }
    if (one.hasEmptyLine)
      report("NoEmptyContinuation", "Empty continuation line", {
        ...one,
        lines: { ...one.lines, first: one.lines.last },
      });
  }
  for (const stage of stages) {
    const [, as = "", name = ""] = /\s(as)\s+(\S+)$/i.exec(stage.text) ?? [];
    const from = wordOf(stage.text);
    if (name !== name.toLowerCase()) report("StageNameCasing", `Stage name '${name}' should be lowercase`, stage);
    if (name !== "" && !/^[a-z][a-z0-9_.-]*$/i.test(name)) {
      report(
        "RefusedByDocker",
        `Docker refuses the stage name '${name}': it starts with a number or has symbols`,
        stage,
      );
    }
    const wanted = from === from.toLowerCase() ? as.toLowerCase() : from === from.toUpperCase() ? as.toUpperCase() : as;
    if (as !== wanted) report("FromAsCasing", `'${as}' and '${from}' keywords' casing do not match`, stage);
    if (["scratch", "context"].includes(name)) {
      report(
        "ReservedStageName",
        `Stage name should not use the same name as reserved stage ${JSON.stringify(name)}`,
        stage,
      );
    }
    if (name !== "" && names.has(stage.name)) {
      report("DuplicateStageName", `Duplicate stage name ${JSON.stringify(name)}, stage names should be unique`, stage);
    }
    names.add(stage.name);
    for (const one of stage.instructions.filter(({ kind }) => kind === "maintainer")) {
      report("MaintainerDeprecated", "Maintainer instruction is deprecated in favor of using label", one);
    }
  }
}

/** The arguments that hold for each `FROM`. */
interface Globals {
  readonly escapeChar: string;
  readonly globals: ReadonlyMap<string, Parameter>;
  /** The same if the user gives no values. */
  readonly defaults: ReadonlyMap<string, Parameter>;
}

/** Checks how a `FROM` uses arguments. Pure. */
export function checkBase(stage: Stage, { escapeChar, globals, defaults }: Globals, report: Warn): void {
  const used = (text: string, values: ReadonlyMap<string, Parameter>) => {
    const names = new Set<string>();
    const lookUp = (name: string) => {
      names.add(name);
      return values.get(name)?.value;
    };
    return { result: expandIfPossible(text, { escapeChar, lookUp }), names: [...names] };
  };
  const platform = used(stage.platform, globals);
  for (const name of [...used(stage.base, globals).names, ...platform.names]) {
    if (globals.has(name)) continue;
    const near = suggestion(name, [...globals.keys()]);
    report("UndefinedArgInFrom", `FROM argument '${name}' is not declared${near}`, stage);
  }
  if (!isReference(used(stage.base, defaults).result)) {
    const problem = "results in empty or invalid base image name";
    report("InvalidDefaultArgInFrom", `Default value for ARG ${stage.base} ${problem}`, stage);
  }
  if (platform.names.join() === "TARGETPLATFORM" && platform.result === globals.get("TARGETPLATFORM")?.value) {
    const reason = "in FROM is redundant as this is the default behavior";
    report("RedundantTargetPlatform", `Setting platform to predefined ${stage.platform} ${reason}`, stage);
  }
  if (stage.platform !== "" && platform.names.length === 0) {
    const { os, architecture } = parsePlatform(platform.result, { os: "linux", architecture: "", variant: "" });
    if (!stage.name.includes(os) && !stage.name.includes(architecture)) {
      const text = `FROM --platform flag should not use constant value ${JSON.stringify(platform.result)}`;
      report("FromPlatformFlagConstDisallowed", text, stage);
    }
  }
}

/** The facts that are known when an instruction is applied. */
interface Place {
  /** The instruction of the same kind before it in its stage. */
  readonly earlier: Instruction | undefined;
  readonly state: StageState;
  /** The variables that the instruction uses, and that are not set. */
  readonly unset: ReadonlySet<string>;
  readonly expand: (text: string) => string;
}

/** Checks an instruction of a stage that the target needs. Pure. */
export function checkInstruction(
  instruction: Instruction,
  { earlier, state, unset, expand }: Place,
  report: Warn,
): void {
  const word = wordOf(instruction.text);
  for (const name of unset) {
    if (state.declared.has(name)) continue;
    const near = suggestion(name, [...state.variables.keys()]).replace("mean ", "mean $");
    report("UndefinedVar", `Usage of undefined variable '$${name}'${near}`, instruction);
  }
  const names =
    instruction.kind === "arg"
      ? instruction.arguments.map(({ name }) => name)
      : instruction.kind === "env"
        ? instruction.pairs.map(([name]) => name)
        : [];
  for (const name of names.filter((one) => secret.test(one) && !noSecret.test(one))) {
    const text = `Do not use ARG or ENV instructions for sensitive data (${instruction.kind.toUpperCase()} ${JSON.stringify(name)})`;
    report("SecretsUsedInArgOrEnv", text, instruction);
  }
  const { kind } = instruction;
  if (earlier !== undefined && ["cmd", "entrypoint", "healthcheck"].includes(kind)) {
    const rule = "should not be used in the same stage because only the last one will be used";
    report("MultipleInstructionsDisallowed", `Multiple ${word} instructions ${rule}`, earlier);
  }
  switch (kind) {
    case "env":
    case "label":
      if (/^\S+\s+[^\s="']+\s/.test(instruction.text)) {
        const text = `"${word} key=value" should be used instead of legacy "${word} key value" format`;
        report("LegacyKeyValueFormat", text, instruction);
      }
      break;
    case "cmd":
    case "entrypoint":
      if ("shell" in instruction.command && state.settings.config.Shell === undefined) {
        const reason = "to prevent unintended behavior related to OS signals";
        report("JSONArgsRecommended", `JSON arguments recommended for ${word} ${reason}`, instruction);
      }
      break;
    case "workdir":
      if (!state.hasDirectory && !expand(instruction.value).startsWith("/")) {
        const risk = "can have unexpected results if the base image changes";
        report(
          "WorkdirRelativePath",
          `Relative workdir ${JSON.stringify(expand(instruction.value))} ${risk}`,
          instruction,
        );
      }
      break;
    case "expose":
      for (const port of instruction.values.map(expand)) {
        if (/\/.*[A-Z]/.test(port)) {
          report(
            "ExposeProtoCasing",
            `Defined protocol '${port}' in EXPOSE instruction should be lowercase`,
            instruction,
          );
        }
        if (port.includes(":")) {
          const text = `EXPOSE instruction should not define an IP address or host-port mapping, found '${port}'`;
          report("ExposeInvalidFormat", text, instruction);
        }
      }
      break;
    default:
  }
}

function isReference(text: string): boolean {
  try {
    parseReference(text);
    return true;
  } catch (error) {
    if (error instanceof EngineError) return false;
    throw error;
  }
}

function wordOf(text: string): string {
  return text.split(/\s/, 1)[0] ?? "";
}

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { DockerfileError } from "./error.ts";
import type { Instruction } from "./model.ts";
import { parseDockerfile, parseTrigger } from "./parse.ts";

/** The only instruction of a stage, without what all have. */
function read(text: string): Partial<Instruction> {
  const [instruction, ...others] = parseDockerfile(`FROM a\n${text}`).stages[0]?.instructions ?? [];
  assert.ok(instruction !== undefined && others.length === 0, text);
  const { lines: _, text: __, hasEmptyLine: ___, ...rest } = instruction;
  return rest;
}

function documentsOf(text: string): readonly string[] {
  const instruction = read(text);
  return "documents" in instruction
    ? (instruction.documents ?? []).map(({ name, content }) => `${name}:${content}`)
    : [];
}

describe("parseDockerfile()", () => {
  it("reads directives, global arguments and stages", () => {
    const text =
      "\uFEFF# syntax = docker/dockerfile:1\n#Check=skip=all\n# escape=`\n# escape=x\nARG V=1 W\r\n\nfrom --platform=$P a:$V As Base\nFROM base";
    const { directives, globals, stages } = parseDockerfile(text.replace("# escape=x\n", "# x=1\n# escape=x\n"));
    assert.deepEqual(directives, { check: "skip=all", escapeChar: "`" });
    assert.deepEqual(
      globals.map(({ arguments: all }) => all),
      [
        [
          { name: "V", value: "1", description: "" },
          { name: "W", value: undefined, description: "" },
        ],
      ],
    );
    assert.deepEqual(
      stages.map(({ index, name, base, platform }) => [index, name, base, platform]),
      [
        [0, "base", "a:$V", "$P"],
        [1, "", "base", ""],
      ],
    );
  });

  it("joins lines, leaves comments out, and knows the lines", () => {
    const text = "FROM a\n\n  RUN a \\\n# said\n\n   # said\n  b\\  \n  && c \\\\\nCMD d \\";
    assert.deepEqual(
      parseDockerfile(text).stages[0]?.instructions.map(({ text, lines }) => [text, lines.first, lines.last]),
      [
        ["RUN a   b  && c \\\\", 3, 8],
        ["CMD d", 9, 9],
      ],
    );
  });

  it("finds here-documents where there are some, and nowhere else", () => {
    const cases: readonly (readonly [string, readonly string[]])[] = [
      ["RUN <<EOF\na\n  EOF\nEOF", ["EOF:a\n  EOF\n"]],
      ["RUN cat << EOF 3<<'X' > f\na\nEOF\n\nX", ["EOF:a\n", "X:\n"]],
      ['COPY <<-"a" /x\n\t1\r\n\ta\r', ["a:\t1\r\n"]],
      ["RUN sed 's/<<VERSION>>/1/' f", []],
      ["RUN echo $((1<<N)) 1<<<a <<", []],
      ['RUN ["cat", "<<EOF"]', []],
      ["CMD cat <<EOF", []],
      ["RUN it's <<EOF", []],
    ];
    for (const [text, documents] of cases) assert.deepEqual(documentsOf(text), documents, text);
  });

  it("reads each instruction with its flags", () => {
    const run = { kind: "run", documents: [], mounts: [], network: "default" };
    const copy = {
      kind: "copy",
      documents: [],
      from: "",
      owner: "",
      mode: "",
      hasParents: false,
      excluded: [],
      checksum: "",
      isGitKept: undefined,
      isUnpacked: undefined,
    };
    const cases: readonly (readonly [string, object])[] = [
      ["run make  all ", { ...run, command: { shell: "make  all" } }],
      ['RUN ["a b", "c"]', { ...run, command: { words: ["a b", "c"] } }],
      ["RUN ['a']", { ...run, command: { shell: "['a']" } }],
      [
        `RUN --mount=type=cache,target=/a --mount="type=tmpfs,target=/b c" --network=none -- --x`,
        {
          ...run,
          command: { shell: "--x" },
          network: "none",
          mounts: ["type=cache,target=/a", "type=tmpfs,target=/b c"],
        },
      ],
      [
        "COPY --from=b --chown=1:2 --chmod=u+x --link --parents=true --exclude=*.a --exclude=b x y /z",
        {
          ...copy,
          sources: ["x", "y"],
          destination: "/z",
          from: "b",
          owner: "1:2",
          mode: "u+x",
          hasParents: true,
          excluded: ["*.a", "b"],
        },
      ],
      [
        'ADD --checksum=sha256:a --keep-git-dir --unpack=false ["a b", "/c"]',
        {
          ...copy,
          kind: "add",
          sources: ["a b"],
          destination: "/c",
          checksum: "sha256:a",
          isGitKept: true,
          isUnpacked: false,
        },
      ],
      [
        `ENV a=1 b="x y" c=\\"\\ z`,
        {
          kind: "env",
          pairs: [
            ["a", "1"],
            ["b", '"x y"'],
            ["c", '\\"\\ z'],
          ],
        },
      ],
      ["LABEL a b=c d", { kind: "label", pairs: [["a", "b=c d"]] }],
      [
        "ARG a b= c='d e'",
        {
          kind: "arg",
          arguments: [
            { name: "a", value: undefined, description: "" },
            { name: "b", value: "", description: "" },
            { name: "c", value: "'d e'", description: "" },
          ],
        },
      ],
      ["EXPOSE 80 53/udp", { kind: "expose", values: ["53/udp", "80"] }],
      ['VOLUME ["/a b"]', { kind: "volume", values: ["/a b"] }],
      ["USER a b", { kind: "user", value: "a b" }],
      ['SHELL ["/bin/bash", "-c"]', { kind: "shell", words: ["/bin/bash", "-c"] }],
      ["ONBUILD RUN <<X\na\nX", { kind: "onbuild", trigger: "RUN <<X\na\nX" }],
      ["HEALTHCHECK none", { kind: "healthcheck", check: { Test: ["NONE"] } }],
      [
        "HEALTHCHECK --interval=1m30s --start-interval=.5s --timeout=0s --retries=2 CMD a  b",
        {
          kind: "healthcheck",
          check: { Test: ["CMD-SHELL", "a  b"], Interval: 90e9, StartInterval: 5e8, Retries: 2 },
        },
      ],
    ];
    for (const [text, instruction] of cases) assert.deepEqual(read(text), instruction, text);
  });

  it("refuses in BuildKit's words, with the lines", () => {
    const onLine = "dockerfile parse error on line 2: ";
    const cases: readonly (readonly [string, string, number?])[] = [
      ["", "the Dockerfile cannot be empty"],
      ["# a\n", "file with no instructions"],
      ["RUN a", "no build stage in current context"],
      ["ARG a", "dockerfile contains no stages to build"],
      ["# escape=x\nFROM a", "invalid escape token 'x' does not match ` or \\"],
      ["# escape=`\n# escape=`\nFROM a", "only one escape parser directive can be used", 2],
      ["FROM a b", "dockerfile parse error on line 1: FROM requires either one or three arguments"],
      [
        "FROM a\nFROM a as 1",
        `${onLine}invalid name for build stage: "1", name can't start with a number or contain symbols`,
        2,
      ],
      ["FROM a\nRUM x", `${onLine}unknown instruction: RUM (did you mean RUN?)`, 2],
      ["FROM a\nconstructor x", `${onLine}unknown instruction: constructor`, 2],
      ["FROM a\nRUN --user=a b", `${onLine}unknown flag: --user`, 2],
      ["FROM a\nCOPY --form=a b c", `${onLine}unknown flag: --form (did you mean from?)`, 2],
      ["FROM a\nCOPY --from b c", `${onLine}missing a value on flag: --from`, 2],
      ["FROM a\nCOPY --link=x b c", `${onLine}expecting boolean value for flag --link, not: x`, 2],
      ["FROM a\nCOPY --chown=a --chown=b b c", `${onLine}duplicate flag specified: --chown`, 2],
      [
        "FROM a\nCOPY b",
        `${onLine}COPY requires at least two arguments, but only one was provided. Destination could not be determined`,
        2,
      ],
      ["FROM a\nRUN --network=x a", `${onLine}invalid network mode "x"`, 2],
      [
        "FROM a\nRUN --mount=from=$A,target=/b c",
        `${onLine}'from' doesn't support variable expansion, define alias stage instead`,
        2,
      ],
      ["FROM a\nRUN <<EOF\nb", "unterminated heredoc", 2],
      ["FROM a\nENV b", "ENV must have two arguments", 2],
      ["FROM a\nENV a=b c", `Syntax error - can't find = in "c". Must be of the form: name=value`, 2],
      ["FROM a\nENV", `${onLine}ENV requires at least one argument`, 2],
      ["FROM a\nCMD [1]", "when using JSON array syntax, arrays must be comprised of strings only", 2],
      ["FROM a\nSHELL bash", `${onLine}SHELL requires the arguments to be in JSON form`, 2],
      ["FROM a\nHEALTHCHECK a", `${onLine}Unknown type "A" in HEALTHCHECK (try CMD)`, 2],
      ["FROM a\nHEALTHCHECK --interval=1 CMD a", `${onLine}time: invalid duration "1"`, 2],
      ["FROM a\nONBUILD FROM b", `${onLine}FROM isn't allowed as an ONBUILD trigger`, 2],
    ];
    for (const [text, message, first = 1] of cases) {
      assert.throws(
        () => parseDockerfile(text),
        (error) => {
          assert.ok(error instanceof DockerfileError, text);
          assert.deepEqual([error.message, error.lines.first], [message, first], text);
          return true;
        },
      );
    }
  });

  it("throws nothing but its own error, whatever it reads", async () => {
    const words = [
      "FROM a",
      "RUN",
      "COPY",
      "ENV",
      "ARG",
      "ONBUILD",
      "HEALTHCHECK",
      "CMD",
      "SHELL",
      "<<E",
      "\nE\n",
      "\n",
      "\\",
      "--a=",
      "--mount=",
      '"',
      "'",
      "[",
      "]",
      "$",
      "{",
      "}",
      "#",
      " ",
      "=",
      "a",
      "\0",
      "é",
    ];
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...words), { maxLength: 30 }), (parts) => {
        try {
          parseDockerfile(`FROM a\n${parts.join("")}`);
        } catch (error) {
          if (!(error instanceof DockerfileError)) throw error;
        }
      }),
      { numRuns: 3000, seed: 37 },
    );
  });

  it("takes no longer for each line of a long file", () => {
    const texts = [
      "RUN a \\\n",
      "a ",
      "<<E ",
      '"',
      "'a' ",
      "\\",
      "[",
      " ",
      "$A",
      "${A:-",
      "# a = ",
      "--a ",
      "RUN <<E\nE\n",
    ];
    for (const text of texts) {
      for (const begin of ["", "RUN ", "ENV a=", "COPY ", "HEALTHCHECK ", "# escape="]) {
        const started = process.cpuUsage();
        try {
          parseDockerfile(`FROM a\n${begin}${text.repeat(50_000 / text.length)}`);
        } catch (error) {
          assert.ok(error instanceof DockerfileError, `${begin}${text}: ${error}`);
        }
        // It takes some 10 ms. If it grew with the square of the length, it would be seconds.
        assert.ok(process.cpuUsage(started).user < 1e6, `${begin}${text}`);
      }
    }
  });
});

describe("parseTrigger()", () => {
  it("reads one instruction, and names the line of the FROM", () => {
    const lines = { first: 7, last: 7 };
    const { kind, text, lines: own } = parseTrigger("RUN a", lines);
    assert.deepEqual([kind, text, own], ["run", "RUN a", lines]);
    assert.throws(() => parseTrigger("RUN a\nRUN b", lines), {
      lines,
      message: "onbuild trigger should be a single expression",
    });
    assert.throws(() => parseTrigger("FOO", lines), { lines, message: "unknown instruction: FOO" });
  });
});

// Gives a parser damaged samples and arbitrary bytes. It must return or refuse, and soon.
import { isUtf8 } from "node:buffer";
import { inspect } from "node:util";
import { createContext, Script } from "node:vm";
import * as fc from "fast-check";

export interface Target {
  readonly name: string;
  /** Valid inputs, which `parse` must accept. */
  readonly samples: readonly (string | Uint8Array)[];
  /** Pieces of the format that chance would hardly find. */
  readonly words?: readonly string[];
  /** Parses the input, and asserts what must be true of the result. */
  parse(input: Buffer): void;
  /** The kinds of errors with which the parser may refuse an input. */
  readonly refusals: readonly (abstract new (
    ...args: never[]
  ) => Error)[];
  /** Set if a test beside the parser damages its input already, so that the quick run need not. */
  readonly hasOwnTest?: true;
}

const longestInputBytes = 64 * 1024;
/** Processor time, so that a busy machine changes nothing. */
const slowMs = 1000;
const hangMs = 120_000;
const mostShrinkingMs = 5000;

const commonWords = [
  ...[
    "\0",
    "\n",
    "\r\n",
    " ",
    "\\",
    '"',
    "'",
    "(",
    ")",
    "[",
    "{",
    ",",
    "=",
    ".",
    "/",
    ":",
    "%",
    "*",
    "é",
    "\u2028",
    "😀",
  ],
  ...["-1", "0", "65536", "4294967296", "99999999999999999999", "1e999", "__proto__", "constructor", "toString"],
];
/** JSON texts that can take the place of any value. */
const oddValues = [
  ...["null", "true", "-1", "0.5", "1e999", '""', '"constructor"', '"\\ud800"', "[]", "[null]", "{}", '{"a":null}'],
  ...['{"a":{"toString":1}}', '{"__proto__":1}', `${"[".repeat(10_000)}${"]".repeat(10_000)}`],
];
/** Matches a JSON value that has no object or list inside. */
const flatValue = /(?<=[:[,]\s?)(?:"[^"]*"(?!:)|[\w.-]+|\[[^[\]{}]*\]|\{[^[\]{}]*\})/g;

type Edit = (input: Buffer) => Buffer;

function editsOf({ samples, words = [] }: Target): fc.Arbitrary<Edit> {
  // Without this, fast-check would prefer the first few places.
  const place = fc.noBias(fc.nat(longestInputBytes));
  const word = fc.constantFrom(...words, ...commonWords).map((text) => Buffer.from(text));
  const byte = fc.oneof(fc.nat(255), fc.constantFrom(0, 0x7f, 0x80, 0xff)).map((value) => Buffer.of(value));
  const times = fc.constantFrom(2, 3, 300, 20_000);
  const repeated = (piece: Buffer, count: number) => Buffer.alloc(piece.length * count, piece);
  const splice = (removed: fc.Arbitrary<number>, added: fc.Arbitrary<(rest: Buffer) => Buffer>) =>
    fc.tuple(place, removed, added).map(
      ([where, count, make]): Edit =>
        (input) => {
          const at = where % (input.length + 1);
          return Buffer.concat([input.subarray(0, at), make(input.subarray(at)), input.subarray(at + count)]);
        },
    );
  const put = (removed: fc.Arbitrary<number>, bytes: fc.Arbitrary<Buffer>) =>
    splice(
      removed,
      bytes.map((one) => () => one),
    );
  const nothing = fc.constant(Buffer.alloc(0));
  const edits = [
    put(fc.constant(1), byte),
    put(fc.nat(6), word),
    put(fc.nat(16), nothing),
    put(fc.constant(longestInputBytes), nothing),
    put(
      fc.constant(0),
      fc.tuple(word, times).map(([piece, count]) => repeated(piece, count)),
    ),
    put(
      fc.nat(16),
      fc.tuple(fc.constantFrom(...samples), place).map(([one, at]) => Buffer.from(one).subarray(at % one.length)),
    ),
    splice(
      fc.constant(0),
      fc.tuple(fc.nat(8), times).map(
        ([length, count]) =>
          (rest) =>
            repeated(rest.subarray(0, length), count),
      ),
    ),
  ];
  const otherValue = fc.tuple(place, fc.constantFrom(...oddValues)).map(
    ([which, value]): Edit =>
      (input) => {
        const text = input.toString();
        const values = [...text.matchAll(flatValue)];
        const found = values[which % values.length];
        if (found === undefined) return input;
        return Buffer.from(text.slice(0, found.index) + value + text.slice(found.index + found[0].length));
      },
  );
  const isJson = samples.every((sample) => typeof sample === "string" && sample.startsWith('{"'));
  return isJson ? fc.oneof(fc.oneof(...edits), otherValue) : fc.oneof(...edits);
}

function inputsOf(target: Target): fc.Arbitrary<Buffer> {
  const damaged = fc
    .tuple(fc.constantFrom(...target.samples), fc.array(editsOf(target), { minLength: 1, maxLength: 3 }))
    .map(([sample, edits]) =>
      edits.reduce<Buffer>((input, edit) => edit(input).subarray(0, longestInputBytes), Buffer.from(sample)),
    );
  const arbitrary = fc.uint8Array({ maxLength: 100 }).map((bytes) => Buffer.from(bytes));
  return fc.oneof({ arbitrary: damaged, weight: 15 }, { arbitrary, weight: 1 });
}

function attempt(target: Target, input: Buffer): void {
  const before = process.threadCpuUsage();
  try {
    target.parse(input);
  } catch (error) {
    if (!target.refusals.some((kind) => error instanceof kind)) throw error;
  }
  const tookMs = process.threadCpuUsage(before).user / 1000;
  if (tookMs > slowMs) throw new Error(`${input.length} bytes took ${Math.round(tookMs)} ms of processor time`);
}

/** Shows text as JSON and other bytes in hexadecimal. A long repetition is written as `«piece»×count`. */
function shown(input: Buffer): string {
  const text = isUtf8(input) ? JSON.stringify(input.toString()) : `hex ${input.toString("hex")}`;
  return text.replace(/(.{1,48}?)\1{40,}/gs, (all, piece: string) => `«${piece}»×${all.length / piece.length}`);
}

/** Tries `runs` inputs. Returns the first failure with its seed and its shrunk input, or undefined if there is none. */
export async function fuzz(
  target: Target,
  { seed, runs }: { readonly seed: number; readonly runs: number },
): Promise<string | undefined> {
  // Only a script can be interrupted in an endless loop.
  const script = new Script("attempt()");
  const context = createContext();
  let failed: { readonly input: Buffer; readonly error: unknown } | undefined;
  let shrinkingEnd: number | undefined;
  const property = fc.property(inputsOf(target), (input) => {
    if (performance.now() > (shrinkingEnd ?? Infinity)) return;
    context["attempt"] = () => attempt(target, input);
    try {
      script.runInContext(context, { timeout: hangMs, displayErrors: false });
    } catch (error) {
      failed = { input, error };
      shrinkingEnd ??= performance.now() + mostShrinkingMs;
      throw error;
    }
  });
  await fc.assert(property, { seed, numRuns: runs }).catch((error: unknown) => {
    if (failed === undefined) throw error;
  });
  if (failed === undefined) return undefined;
  const why = inspect(failed.error)
    .split("\n", 12)
    .map((line) => line.slice(0, 300));
  return [`./weft test fuzz --seed ${seed} ${target.name}`, `input: ${shown(failed.input)}`, ...why].join("\n");
}

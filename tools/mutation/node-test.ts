// Replaces `node:test` during mutation testing. Node's own runner needs a process for each run of a test, which costs a
// thousand times more than a test of pure code. A file that imports more than these functions fails to load.

export interface DeclaredTest {
  readonly name: string;
  readonly run: () => unknown;
}

/** The tests of all files that were imported, in their order. */
export const declaredTests: DeclaredTest[] = [];

type Declaration = readonly [run: () => unknown] | readonly [options: { readonly skip?: unknown }, run: () => unknown];

function bodyOf(declaration: Declaration): (() => unknown) | undefined {
  if (declaration.length === 1) return declaration[0];
  const [{ skip }, run] = declaration;
  return skip ? undefined : run;
}

/** The `beforeEach` hooks of the file or suite that is being declared. */
let hooks: (() => unknown)[] = [];

export function beginFile(): void {
  hooks = [];
}

export function beforeEach(hook: () => unknown): void {
  hooks.push(hook);
}

export function test(name: string, ...declaration: Declaration): void {
  const body = bodyOf(declaration);
  if (body === undefined) return;
  const steps = [...hooks, body];
  const run = async () => {
    for (const step of steps) await step();
  };
  declaredTests.push({ name, run });
}

export function describe(_name: string, ...declaration: Declaration): void {
  const outer = [...hooks];
  bodyOf(declaration)?.();
  hooks = outer;
}

export { test as it };

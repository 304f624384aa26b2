import { findProgram } from "./programs.ts";

/** The options of a unit test that runs another program: it is skipped where that is not installed. */
export function needsProgram(name: string): { readonly skip: string | false } {
  return { skip: findProgram(name) === undefined && `needs ${name}` };
}

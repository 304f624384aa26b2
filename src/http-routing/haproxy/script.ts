import { calleeOf, type Middleware } from "../middlewares.ts";
import { type Backend, calleeKey } from "../table.ts";
import { ownName } from "./backend-names.ts";
import { callsScript } from "./calls.ts";
import { ignoreHttpErrorsScript } from "./outage.ts";
import { passwordsForScript, passwordsScript } from "./passwords.ts";
import { luaValue } from "./quote.ts";
import { waitingScript } from "./waiting.ts";

/**
 * HAProxy's Lua script: the actions, after the settings of the middlewares that they carry out. Pure.
 * @param own the backends with lines of their own, by name.
 */
export function scriptText(own: ReadonlyMap<string, Backend>, callSocket: string): string {
  const chains = [...own].flatMap(([name, { chain }]) =>
    chain === undefined ? [] : `chains[${luaValue(name)}] = ${luaValue(chain.middlewares.map(forScript))}\n`,
  );
  return `local call_socket = ${luaValue(`unix@${callSocket}`)}
local chains = {}
${chains.join("")}local function step_of(txn, number) return chains[txn:get_var("txn.to")][tonumber(number)] end
${waitingScript}${ignoreHttpErrorsScript}${passwordsScript}${callsScript}`;
}

function forScript(middleware: Middleware): unknown {
  if (middleware.kind === "passwords") return passwordsForScript(middleware);
  const callee = calleeOf(middleware);
  return callee === undefined ? {} : { ...middleware, callee: undefined, backend: ownName({ key: calleeKey(callee) }) };
}

// Counts the hooks and rules that packets meet, from nft's trace.
import { spawn } from "node:child_process";
import { inNamespace } from "./edge.ts";
import { eventually, succeeds } from "./lab.ts";

/** One packet's passage through one base chain. */
export interface Passage {
  /** The family, the table and the base chain. */
  readonly hook: string;
  /** The rules that were evaluated, also in the chains that it called, whether they matched or not. */
  readonly rules: readonly string[];
}

/** A line of the trace. The kernel reports only rules that match, and a base chain's policy. */
interface TraceEvent {
  readonly table: string;
  readonly chain: string;
  /** Undefined for a policy. */
  readonly rule: string | undefined;
  readonly verdict: string;
}

const tableName = "rule-trace";

/** Traces the packets that meet one of the `matches` in these namespaces, while `send` runs. */
export async function tracePackets(
  namespaces: readonly string[],
  { matches, send }: { readonly matches: readonly string[]; readonly send: () => Promise<unknown> },
): Promise<readonly Passage[]> {
  using stack = new DisposableStack();
  const traces = [];
  for (const path of namespaces) traces.push(stack.use(await startTrace(path, matches)));

  await send();

  const passages: Passage[] = [];
  for (const trace of traces) passages.push(...(await trace.finish()));
  return passages;
}

async function startTrace(path: string, matches: readonly string[]) {
  const nft = (script: string) => succeeds("nft", () => inNamespace(path, "nft", script));
  const rules = matches.map((match) => `${match} meta nftrace set 1;`).join(" ");
  const chain = (hook: string) => `chain ${hook} { type filter hook ${hook} priority -2000; ${rules} };`;
  const tables = [
    `table inet ${tableName} { ${chain("prerouting")} ${chain("output")} }`,
    `table bridge ${tableName} { ${chain("prerouting")} }`,
  ];
  await nft(tables.join("\n"));

  const monitor = spawn("nsenter", [`--net=${path}`, "nft", "monitor"]);
  let output = "";
  monitor.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
  });

  // Changes and traces arrive by one socket, so a change shows that the monitor listens, and that it has printed all.
  let changes = 0;
  const untilPrinted = () => {
    const first = changes;
    return eventually("nft monitor prints a change", async () => {
      await nft(`add counter inet ${tableName} change${changes++}`);
      return [...output.matchAll(/ change(\d+)/g)].some(([, number]) => Number(number) >= first);
    });
  };

  using failed = new DisposableStack();
  failed.defer(() => void monitor.kill("SIGKILL"));
  await untilPrinted();
  const started = failed.move();

  return {
    async finish(): Promise<readonly Passage[]> {
      await untilPrinted();
      await nft(`delete table inet ${tableName}; delete table bridge ${tableName}`);
      return passagesOf(parseTrace(output), parseChains(await nft("list ruleset")));
    },
    [Symbol.dispose]: () => started.dispose(),
  };
}

function parseTrace(output: string): readonly TraceEvent[] {
  const lines = output.matchAll(/^trace id \w+ (\w+ \S+) (\S+) (?:rule (.*) \(verdict (.*)\)|policy (\w+).*)$/gm);
  return [...lines]
    .map(([, table = "", chain = "", rule, verdict, policy = ""]) => ({
      table,
      chain,
      rule,
      verdict: verdict ?? policy,
    }))
    .filter(({ table }) => !table.endsWith(tableName));
}

/** The rules of each chain, by its family, table and name. */
function parseChains(ruleset: string): ReadonlyMap<string, readonly string[]> {
  const chains = new Map<string, readonly string[]>();
  for (const [, table, body = ""] of ruleset.matchAll(/^table (\w+ \S+) \{(.*?)^\}/gms)) {
    for (const [, name, lines = ""] of body.matchAll(/^\tchain (\S+) \{(.*?)^\t\}/gms)) {
      const all = lines.split("\n").map((line) => withoutCounts(line.trim()));
      chains.set(
        `${table} ${name}`,
        all.filter((line) => line !== "" && !line.startsWith("type ")),
      );
    }
  }
  return chains;
}

function withoutCounts(rule: string): string {
  return rule.replace(/ packets \d+ bytes \d+/, "");
}

function passagesOf(events: readonly TraceEvent[], chains: ReadonlyMap<string, readonly string[]>): Passage[] {
  const passages: Passage[] = [];
  // A chain counts whole, until an event says at which rule the packet left it.
  let visited = new Map<string, readonly string[]>();

  for (const { table, chain, rule, verdict } of events) {
    const [kind = "", target] = verdict.split(" ");
    const name = `${table} ${chain}`;
    const rules = chains.get(name) ?? [];
    if (!visited.has(name)) visited.set(name, rules);
    if (target !== undefined) visited.set(`${table} ${target}`, chains.get(`${table} ${target}`) ?? []);

    const leavesChain = rule !== undefined && kind !== "continue" && kind !== "jump";
    if (leavesChain) {
      const index = rules.indexOf(withoutCounts(rule));
      if (index === -1) throw new Error(`the listing of ${name} lacks the traced rule: ${rule}`);
      visited.set(name, rules.slice(0, index + 1));
    }

    if (kind === "accept" || kind === "drop") {
      const [hook = name] = visited.keys();
      passages.push({ hook, rules: [...visited.values()].flat() });
      visited = new Map();
    }
  }
  return passages;
}

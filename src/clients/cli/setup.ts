import { systemClock } from "../../lib/base/clock.ts";
import { EngineError, messageOf } from "../../lib/base/errors.ts";
import { shell } from "../../lib/base/foreign-text.ts";
import { home, installation, packageVersion } from "../../lib/base/installation.ts";
import { familyOf, tryParseCidr } from "../../lib/base/ip.ts";
import { http } from "../../lib/base/node-http.ts";
import { findProgram } from "../../lib/base/programs.ts";
import * as setup from "../setup/mod.ts";
import type { Command, ParsedArguments } from "./command.ts";
import { openConfirmations } from "./confirm.ts";
import { responseOf, responseTimeoutMs, sendToEndpoint } from "./daemon.ts";
import { formatFinding } from "./doctor-report.ts";
import type { Endpoint } from "./endpoint.ts";
import { settingsOf } from "./http.ts";
import { print, printLine, table, warn } from "./output.ts";
import {
  checkUnused,
  contextOption,
  describeChange,
  findClientProblems,
  observeContext,
  observeManagers,
  saveContext,
  variableFor,
} from "./setup-context.ts";
import { sudoPasswordPrompt } from "./sudo-password.ts";
import { withTermination } from "./termination.ts";
import { noTimeout } from "./weft-api.ts";

export const setupCommand: Command = {
  name: "setup",
  summary: "Install or upgrade Weft on servers over ssh, and make a swarm of them",
  details: `It shows its plan first. Run it again to continue after an interruption, to add hosts, or with newer packages.
For an existing swarm, name one of its managers first. Where it needs root, it uses sudo, and asks for its password.
In a checkout of Weft, it offers to build the packages that dist lacks.`,
  takes: [
    {
      name: "HOST",
      about: "[USER@]HOST[:PORT] for ssh; add =ADDRESS to choose its address in the swarm",
      isRepeated: true,
    },
  ],
  options: {
    email: {
      value: "ADDRESS",
      about: "enable HTTP routing, with certificates from Let's Encrypt and this contact address",
      takes: { expected: "an email address", fits: (text) => /^[^\s@]+@[^\s@]+\.[^\s@]+$/.test(text) },
    },
    ca: { value: "URL", about: "get the certificates from this ACME server", requires: ["email"] },
    "ca-root": { value: "FILE", about: "the root certificate for connecting to it", requires: ["ca"] },
    packages: { value: "DIRECTORY", about: "the files of a release, or of 'weft package' (default dist)" },
    reinstall: {
      about: "also upgrade hosts that have the packages' version, as for a new build, or whose weftd does not run",
    },
    "default-addr-pool": {
      value: "CIDR",
      about: "the range of a new swarm's overlay networks (default: one away from the hosts' networks)",
      takes: { expected: "an IPv4 range of /22 or larger, such as 10.84.0.0/14", fits: isPool },
    },
    ...contextOption,
    "dry-run": { about: "show the plan; change nothing" },
    json: { about: "print JSON", requires: ["dry-run"] },
    yes: { short: "y", about: "do not ask before applying the plan" },
  },
  example: "weft setup root@a root@b root@c --email me@example.com",
  run: (given, signal) => runSetup(given, withTermination(signal)),
};

function isPool(text: string): boolean {
  const pool = tryParseCidr(text);
  return pool !== undefined && familyOf(pool.address) === 4 && pool.prefix <= 22;
}

async function runSetup(given: ParsedArguments, signal: AbortSignal): Promise<number> {
  const { has, value } = given;
  const [firstWord = "", ...otherWords] = given.words;
  const first = setup.parseTarget(firstWord);
  const others = otherWords.map(setup.parseTarget);
  const mayBuild = installation === "checkout" && !has("packages");
  const packages = value("packages") ?? (mayBuild ? setup.packagesOfCheckout(process.cwd()) : "dist");
  if (!mayBuild) await setup.checkPackages(packages);

  const isDryRun = has("dry-run");
  const shouldReinstall = has("reinstall");
  const pool = tryParseCidr(value("default-addr-pool") ?? "");
  const http = has("email") ? await settingsOf(given) : undefined;
  const context = await observeContext([first, ...others], value("context"));

  using confirmations = openConfirmations(signal);
  const confirmPlan = async () => {
    if (!has("yes")) await confirmations.confirm("Continue?");
  };

  await using connections = new AsyncDisposableStack();
  const askPassword = sudoPasswordPrompt(signal);
  const manager = connections.use(await openRemote(first, askPassword, signal));
  const logins = [manager];
  // The logins follow each other, because ssh may ask about each host's key.
  for (const target of others) logins.push(connections.use(await openRemote(target, askPassword, signal)));

  const builds = mayBuild ? await setup.findMissingBuilds(logins, packages) : [];
  if (builds.length > 0) {
    // The plan would refuse them only after the build.
    if (http !== undefined) setup.checkHttpSettings(http);
    const rows = builds.map((build) => ["here", setup.describeBuild(build)] as const);
    printPlan({ rows, notes: ["That takes a few minutes. The rest is planned afterwards."] }, given);
    if (isDryRun) return 0;

    await confirmPlan();
    for (const build of builds) await setup.runBuild(build, signal);
  }
  if (mayBuild) await setup.checkPackages(packages);

  const common = { manager, packages, shouldReinstall, clock: systemClock, report: printLine };
  const observe = () => setup.observeHosts(logins, packages);
  let remotes = await observe();

  const repairs = shouldReinstall ? setup.planRepairs([...remotes.keys()]) : [];
  if (repairs.length > 0) {
    printPlan({ rows: repairs.map(setup.describeStep), notes: ["The rest is planned when weftd runs."] }, given);
    if (isDryRun) return 0;

    await confirmPlan();
    await setup.becomeRootFor(repairs, remotes);
    await orStop(() => setup.applySteps(repairs, { ...common, remotes, onStep: stepPrinter(repairs) }, signal), signal);
    remotes = await observe();
  }

  const hosts = [...remotes.keys()];
  const observed = { hosts, swarm: hosts[0] && (await setup.observeSwarm(manager, hosts[0])) };
  const plan = setup.planSetup(observed, { http, shouldReinstall, pool });
  const { steps, notes } = plan;
  const warnings = [...plan.warnings, ...(mayBuild ? findOutdatedPackages(hosts) : [])];
  if (observed.swarm === undefined) checkUnused(context);

  const managerLogins = logins.filter(({ target }) => plan.managers.includes(target.url));
  const runOnManagers = managerLogins.map(({ runAsUser }) => runAsUser);
  const managers = await observeManagers(plan.managers, runOnManagers);

  const rows = steps.map(setup.describeStep);
  const contextChange = describeChange(context, managers);
  if (contextChange !== undefined) rows.push(["here", contextChange]);
  printPlan({ rows, notes }, given);

  const hasChanges = rows.length > 0;
  if (hasChanges || isDryRun) warnAll(warnings);
  if (isDryRun) return 0;
  if (hasChanges) await confirmPlan();
  await setup.becomeRootFor(steps, remotes);

  const options = { ...common, remotes };
  await orStop(async () => {
    await setup.applySteps(steps, { ...options, onStep: stepPrinter(steps) }, signal);
    if (contextChange !== undefined) {
      const swarm = await manager.call<{ ID: string }>("/swarm");
      await saveContext(context, { id: swarm.ID, managers });
    }
    await runDoctor(logins, options, signal);
    if (has("email")) await setup.awaitProxies(options, signal);
  }, signal);

  if (has("email")) await Promise.all(remotes.entries().map(checkWebPorts));
  const incomplete = await setup.findIncompleteServices(manager);
  // A login that is older than the user's membership in the group docker cannot try it.
  const isNewMember = steps.some(({ kind, host }) => kind === "grant-access" && host.url === context.url);
  const contextLogin = isNewMember ? undefined : logins.find(({ target }) => target.url === context.url);
  const clientProblems = await findClientProblems(contextLogin?.runAsUser);
  warnAll([...warnings, ...incomplete, ...clientProblems]);

  const weft = installation === "checkout" && findProgram("weft") === undefined ? shell`${home}/weft` : "weft";
  printLine(`The swarm is ready. Run '${weft} init' and '${variableFor(context)}${weft} deploy' in your project.`);
  return 0;
}

/** After `git pull`, dist still has the packages of the release before. */
function findOutdatedPackages(hosts: readonly setup.Host[]): readonly string[] {
  const own = packageVersion();
  const others = new Set(hosts.map((host) => host.package.version).filter((version) => version !== own));
  return [...others].map(
    (version) => `dist has the packages of ${version}, but this checkout is ${own}: './weft package' builds its own`,
  );
}

function warnAll(problems: readonly string[]): void {
  for (const problem of problems) warn(problem);
}

/** Runs work that changes hosts. If it fails, the error says how to continue. */
async function orStop(work: () => Promise<void>, signal: AbortSignal): Promise<void> {
  try {
    await work();
  } catch (cause) {
    const reason = signal.aborted ? "interrupted" : messageOf(cause);
    const advice = "Setup has stopped. When the cause is removed, run the same command again.";
    throw new Error(`${reason}\n${advice}`, { cause });
  }
}

function stepPrinter(steps: readonly setup.Step[]): (step: setup.Step) => void {
  return (step) => printLine(`[${steps.indexOf(step) + 1}/${steps.length}] ${setup.describeStep(step).join(": ")}`);
}

async function openRemote(
  target: setup.Target,
  askPassword: setup.AskPassword | undefined,
  signal: AbortSignal,
): Promise<setup.Remote & setup.Ssh> {
  const ssh = await setup.openSsh(target, askPassword, signal);
  const agent = Object.assign(new http.Agent({ keepAlive: true, maxSockets: 1 }), { createConnection: ssh.connect });
  const endpoint: Endpoint = {
    name: target.url,
    request: (options, onResponse) => http.request({ ...options, agent }, onResponse),
  };
  return {
    ...ssh,
    async call<Response>(path: string, json?: object) {
      const request =
        json === undefined ? { path, timeoutMs: responseTimeoutMs } : { path, json, timeoutMs: noTimeout };
      try {
        return (await responseOf(await sendToEndpoint(request, endpoint, signal))) as Response;
      } catch (cause) {
        if (!(cause instanceof EngineError)) throw cause;
        throw new EngineError(cause.code, `${target.name}: ${cause.message}`, { cause });
      }
    },
  };
}

function printPlan(
  { rows, notes }: { readonly rows: readonly (readonly [string, string])[]; readonly notes: readonly string[] },
  { has }: ParsedArguments,
): void {
  const text = [rows.length === 0 ? "Nothing changes.\n" : table(rows), ...notes.map((note) => `${note}\n`)].join("");
  print(text, { steps: rows.map(([subject, change]) => ({ subject, change })), notes }, has("json"));
}

/** Prints each finding once, although every manager reports those of the swarm. */
async function runDoctor(remotes: readonly setup.Remote[], options: setup.HealthOptions, signal: AbortSignal) {
  const found: { name: string; text: string }[] = [];
  for (const remote of remotes) {
    const findings = await setup.awaitHealthy(remote, options, signal);
    found.push(...findings.map((one) => ({ name: remote.target.name, text: formatFinding(one).join("\n") })));
  }
  if (found.length === 0) printLine("weft doctor finds no problem.");
  for (const [text, hosts] of Map.groupBy(found, (one) => one.text)) {
    printLine(`${hosts.map(({ name }) => name).join(", ")}: ${text}`);
  }
}

async function checkWebPorts([{ name, firewall }, remote]: readonly [setup.Host, setup.Remote]): Promise<void> {
  const closed = (await setup.findClosedWebPorts(remote)).map((port) => `${port}/tcp`);
  if (closed.length === 0) return;
  const advice = setup.webPortsAdvice(closed, firewall);
  warn(`this computer does not reach ${name} on ${closed.join(" and ")}: if it serves visitors, ${advice}`);
}

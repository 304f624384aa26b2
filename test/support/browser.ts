// A real Chromium for the dashboard and other pages. It only talks to their server.

import { spawn } from "node:child_process";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { commandPath } from "./built-command.ts";
import { command, succeeds } from "./lab.ts";

/** Flags without which Chromium would look for updates and request its maker's hosts. */
const quietly = [
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-gpu",
  "--disable-quic",
  "--disable-sync",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  "--no-first-run",
];

/** Loads an HTTPS page from a network namespace, where its name leads to `address`. @returns its DOM */
export async function loadSecurePage(
  url: string,
  { namespace, address, rootPem }: Readonly<Record<"namespace" | "address" | "rootPem", string>>,
): Promise<string> {
  await using profile = await mkdtempDisposable(join(tmpdir(), "weft-browser-"));
  const trust =
    'mkdir -p "$0"; certutil -d "$0" -N --empty-password; echo "$1" | certutil -d "$0" -A -a -n test -t C,,';
  await succeeds("certutil", () => command(["sh", "-ec", trust, `${profile.path}/.pki/nssdb`, rootPem]));
  const names = `--host-resolver-rules=MAP ${new URL(url).hostname} ${address}, MAP * ~NOTFOUND`;
  // Only root can enter the namespace, and Chromium does not start as root with its sandbox.
  const browser = ["chromium", "--headless", "--no-sandbox", "--no-proxy-server", ...quietly, names, "--dump-dom", url];
  return await succeeds("chromium", () =>
    command(["nsenter", `--net=${namespace}`, "env", `HOME=${profile.path}`, ...browser], { timeoutMs: 180_000 }),
  );
}

export function openBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: "/usr/bin/chromium", args: quietly });
}

/** Starts Chromium in a network namespace, where one name leads to `address`. */
export async function openBrowserIn(
  namespace: string,
  { name, address }: Readonly<Record<"name" | "address", string>>,
): Promise<Browser> {
  await using folder = await mkdtempDisposable(join(tmpdir(), "weft-browser-"));
  const executablePath = `${folder.path}/chromium`;
  await writeFile(executablePath, `#!/bin/sh\nexec nsenter --net=${namespace} chromium "$@"\n`, { mode: 0o755 });
  const names = `--host-resolver-rules=MAP ${name} ${address}, MAP * ~NOTFOUND`;
  return await chromium.launch({ executablePath, args: [...quietly, "--no-proxy-server", names] });
}

/** Starts `weft dashboard` as users do, for the daemon at `socketPath`. */
export async function startDashboard(
  socketPath: string,
  ...options: readonly string[]
): Promise<AsyncDisposable & { readonly url: string }> {
  const child = spawn(process.execPath, [commandPath, "dashboard", "--listen", "127.0.0.1:0", ...options], {
    env: { ...process.env, DOCKER_HOST: `unix://${socketPath}` },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = new Promise<void>((resolve) => child.once("close", () => resolve()));
  const stop = async () => {
    child.kill("SIGINT");
    await ended;
  };
  for await (const line of createInterface({ input: child.stdout })) {
    const url = /^\s+(http:\S+)$/.exec(line)?.[1];
    if (url !== undefined) return { url, [Symbol.asyncDispose]: stop };
  }
  throw new Error("weft dashboard ended without a link");
}

export interface OpenPage extends AsyncDisposable {
  readonly page: Page;
  /** Errors in the page, and requests that it sent to other hosts. */
  readonly faults: readonly string[];
}

/** Opens a page with the dashboard. Resolves when it shows everything. */
export async function openPage(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<OpenPage> {
  const context = await browser.newContext({ viewport: { width: 1280, height: 860 }, ...options });
  const page = await context.newPage();
  const faults: string[] = [];
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("console", (message) => {
    if (message.type() === "error") faults.push(message.text());
  });
  page.on("request", (request) => {
    if (new URL(request.url()).origin !== new URL(url).origin) faults.push(`asked for ${request.url()}`);
  });
  await page.goto(url);
  await page.waitForSelector("h1");
  return { page, faults, [Symbol.asyncDispose]: () => context.close() };
}

/** Types into the dashboard's search, and waits until Enter would open the hit with this name. */
export async function searchFor(page: Page, text: string, name: string): Promise<void> {
  await page.getByRole("combobox", { name: /^Find/ }).fill(text);
  await page.locator("#hit-0 b").getByText(name, { exact: true }).waitFor();
}

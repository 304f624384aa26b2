// People who use examples/node-app in Chromium while its operator does something.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Browser, Page, Request } from "playwright-core";

export const appHost = "app.example.com";

/** A report takes 20 s, and a browser has six connections to a host. */
const reportIntervalMs = 7000;
/** Without a pause between two loads of the page, Chromium would keep a processor busy. */
const readingMs = 3000;

export interface Failure {
  readonly text: string;
  readonly startMs: number;
  readonly endMs: number;
}

export interface Tally {
  sent: number;
  readonly failures: Failure[];
  /** The Socket.IO sessions that lost their task while they were still polling. Their clients connect again. */
  readonly lostSessions: Set<string>;
  /** The heading of each page that was loaded. */
  readonly headings: string[];
}

/**
 * One visitor keeps loading the page, and one always waits for reports. A third has opened the page before, and needs
 * its lazily loaded script afterwards.
 * @param act gets a function that returns the container to which the second visitor is connected.
 */
export async function visitDuring(
  browser: Browser,
  act: (server: () => Promise<string>) => Promise<void>,
): Promise<Tally> {
  const tally: Tally = { sent: 0, failures: [], lostSessions: new Set(), headings: [] };
  await using loading = await openTab(browser, tally);
  await using waiting = await openTab(browser, tally);
  await using idle = await openTab(browser, tally);
  let isActing = true;
  const repeat = async (action: () => Promise<void>) => {
    while (isActing) await action();
  };
  const results = await Promise.allSettled([
    repeat(() => load(loading, tally).then(() => sleep(readingMs))),
    repeat(() => waiting.click("button").then(() => sleep(reportIntervalMs))),
    waiting
      .waitForRequest("**/reports")
      .then(() => act(() => untilNextMessage(waiting)))
      .finally(() => {
        isActing = false;
      }),
  ]);
  for (const result of results) if (result.status === "rejected") throw result.reason;
  await idle.click("button");
  await load(loading, tally);
  for (const page of [waiting, idle]) {
    await page.waitForFunction(() => document.querySelector("li:empty") === null, undefined, { polling: 200 });
    await untilNextMessage(page);
  }
  assert.equal(await idle.textContent("li"), `${await idle.textContent("h1")}: done`);
  return tally;
}

/** Each tab has its own cookies, and no cache. */
async function openTab(browser: Browser, tally: Tally): Promise<Page> {
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  const devTools = await page.context().newCDPSession(page);
  await devTools.send("Network.enable");
  await devTools.send("Network.setCacheDisabled", { cacheDisabled: true });
  const starts = new WeakMap<Request, number>();
  const fail = (request: Request, reason: string) => {
    const session = new URL(request.url()).searchParams.get("sid");
    const text = `${new Date().toISOString()} ${request.method()} ${request.url()}: ${reason}`;
    if (session !== null) tally.lostSessions.add(session);
    else tally.failures.push({ text, startMs: starts.get(request) ?? 0, endMs: performance.now() });
  };
  page.on("request", (request) => {
    tally.sent += 1;
    starts.set(request, performance.now());
  });
  page.on("response", (response) => {
    if (!response.ok()) fail(response.request(), `status ${response.status()}`);
  });
  page.on("requestfailed", (request) => {
    // The browser itself aborts the requests of a page that it leaves.
    const reason = request.failure()?.errorText ?? "";
    if (reason !== "net::ERR_ABORTED") fail(request, reason);
  });
  await load(page, tally);
  return page;
}

async function load(page: Page, tally: Tally): Promise<void> {
  const failuresBefore = tally.failures.length;
  await page.goto(`http://${appHost}/`).catch((error: unknown) => {
    if (tally.failures.length === failuresBefore) throw error;
  });
  if (tally.failures.length > failuresBefore) return await sleep(1000);
  await untilNextMessage(page);
  tally.headings.push((await page.textContent("h1")) ?? "");
}

/** @returns the container that has sent it through the page's socket. */
async function untilNextMessage(page: Page): Promise<string> {
  const isNewer = (last: string | null) => document.querySelector("time")?.textContent !== last;
  await page.waitForFunction(isNewer, await page.textContent("time"), { polling: 200 });
  return (await page.textContent("output")) ?? "";
}

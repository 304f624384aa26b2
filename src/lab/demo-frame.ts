// All demos have this in common: a lab that starts afresh, and at the end a way to go on.
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../base/errors.ts";
import { run, type Say } from "../host/mod.ts";
import { openDashboard } from "./dashboard.ts";
import { labDown, labEnv, labHosts, labUp } from "./lab.ts";
import type { Lab, LabHost } from "./model.ts";
import { startNameServer } from "./name-server.ts";
import { openSwitch } from "./switch.ts";

/** Takes down the lab that is up, and makes the switch of a new one, which this machine can reach. */
export async function freshSwitch(lab: Lab, say: Say, signal: AbortSignal): Promise<Lab> {
  if ((await labHosts(lab)).length > 0) {
    say("removing the old lab first");
    await labDown(lab, () => {});
  }
  return openSwitch({ ...lab, isReachable: true }, say, signal);
}

export async function threeHosts(lab: Lab, say: Say, signal: AbortSignal): Promise<[LabHost, LabHost, LabHost]> {
  const flags = [startNameServer(lab), ...(lab.flags ?? [])];
  return [...(await labUp({ ...lab, flags }, 3, say, signal))] as [LabHost, LabHost, LabHost];
}

/** Something to open in a browser. */
export interface DemoPage {
  readonly url: string;
  readonly what: string;
}

/**
 * Starts the dashboard, and prints how to go on in a shell and in a browser. Each address is tried before it is printed.
 */
export async function sayHowToGoOn(
  lab: Lab,
  { ideas, pages }: { readonly ideas?: string; readonly pages: readonly DemoPage[] },
  say: Say,
): Promise<void> {
  say("");
  say("Everything is still running. To continue, paste these lines into a shell:");
  say("");
  for (const line of await labEnv(lab, 1)) say(`  ${line}`);
  say("");
  if (ideas !== undefined) say(`then, for example:  ${ideas}`);
  say(`and at the end:     ${lab.name === "weft" ? "" : `WEFT_LAB=${lab.name} `}./weft lab down`);
  say("");
  const opened: DemoPage[] = [];
  for (const page of [...pages, { url: await openDashboard(lab), what: "the dashboard" }]) {
    const fault = await faultOf(page.url);
    if (fault === undefined) opened.push(page);
    else say(`This machine cannot open ${page.url}, ${page.what}: ${fault}`);
  }
  sayPages(opened, say);
}

function sayPages(pages: readonly DemoPage[], say: Say): void {
  if (pages.length === 0) return;
  const widest = Math.max(...pages.map(({ url }) => url.length));
  say("In a browser on this machine:");
  say("");
  for (const { url, what } of pages) say(`  ${url.padEnd(widest)}  ${what}`);
  const tunnels = pages.map(({ url }) => {
    const { hostname: address, port } = new URL(url);
    return `-L ${port}:${address}:${port}`;
  });
  say("");
  say("With a browser on another machine, run this there, and open the same pages at localhost:");
  say("");
  say(`  ssh ${tunnels.join(" ")} ${hostname()}`);
}

/** Tries a page for some seconds, because a service may only just have started. Undefined if it can be opened. */
export async function faultOf(url: string, ...options: readonly string[]): Promise<string | undefined> {
  for (let tries = 10; ; tries--) {
    try {
      await run(["curl", "--silent", "--show-error", "--fail", "--max-time", "5", ...options, url]);
      return undefined;
    } catch (error) {
      if (tries === 0) return messageOf(error);
      await sleep(500);
    }
  }
}

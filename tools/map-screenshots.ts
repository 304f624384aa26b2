// The pictures of the map come from real hosts, so that their figures are measured.

import type { Browser } from "playwright-core";
import { home } from "../src/lib/base/installation.ts";
import { formSwarm } from "../test/support/app-image.ts";
import { openPage, startDashboard } from "../test/support/browser.ts";
import { must, onTheWire, weft } from "../test/support/doctor.ts";
import { command, type TestLab, withLab } from "../test/support/lab.ts";

const serve = (port: number) => `httpd -f -p ${port} -h /bin`;
const call = (server: string) => `while sleep 1; do curl -s -r 0-60000 -m 3 -o /dev/null ${server}/busybox; done`;
const services = [
  ["db", serve(5432), "--network=back --constraint=node.hostname==host3"],
  [
    "api",
    `${serve(3000)} & ${call("db:5432")}`,
    "--replicas=2 --network=back --network=front --constraint=node.hostname!=host3",
  ],
  ["web", `${serve(80)} & ${call("api:3000")}`, "--replicas=3 --network=front --publish=8080:80"],
  ["worker", call("db:5432"), "--network=back --constraint=node.hostname==host1"],
] as const;

export function takeMapScreenshots(browser: Browser): Promise<void> {
  return withLab("wpictures", 3, (lab) => takeIn(lab, browser), { flags: ["--dns=127.0.0.1"] });
}

async function takeIn(lab: TestLab, browser: Browser): Promise<void> {
  await formSwarm(lab);
  for (const name of ["front", "back"]) await lab.ok(1, "network", "create", "-d", "overlay", name);
  for (const [name, script, options] of services) {
    const create = `service create -d --no-resolve-image --stop-signal=KILL --name=${name} ${options} toolbox:latest`;
    await lab.ok(1, ...create.split(" "), "sh", "-c", script);
  }
  const { socket, address } = lab.host(1);
  await using dashboard = await startDashboard(socket);
  await using opened = await openPage(browser, dashboard.url, { deviceScaleFactor: 1.5 });
  const { page } = opened;
  page.setDefaultTimeout(60_000);
  const take = async (name: string, { outcome, height }: { readonly outcome: string; readonly height: number }) => {
    for (const hasText of ["worker", "db"]) await page.locator(".chip", { hasText }).click();
    await page.mouse.move(0, 0);
    await page.getByText(outcome).waitFor();
    await page.screenshot({ path: `${home}/docs/images/${name}.png`, clip: { x: 0, y: 0, width: 1280, height } });
    await page.getByText("Clear").click();
  };

  await page.getByRole("link", { name: "Map", exact: true }).click();
  for (const text of ["3 links ok", "worker → db", "web → api"]) await page.getByText(text).waitFor();
  await onTheWire(lab, [`ip saddr ${address} ip daddr ${lab.host(3).address} udp dport 4789`], async () => {
    await page.getByText("1 link broken").waitFor();
    await take("map-broken", { outcome: "Packets end here", height: 860 });
  });
  await page.getByText("3 links ok").waitFor();
  await must(command(["env", `DOCKER_HOST=unix://${socket}`, ...weft, "underlay", "enable"]));
  await page
    .locator(".arc-label.ok", { hasText: /WireGuard\s*encrypted.*kB\/s/ })
    .nth(2)
    .waitFor();
  await page.locator(".unanswered-line").first().waitFor({ state: "detached" });
  await take("map", { outcome: "The test packets arrive", height: 760 });
}

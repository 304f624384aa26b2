// One site is visited while the others are deployed, crash, renew their certificates and are removed. Before the
// removal, all sites are visited while the proxies are replaced.
import { weft } from "../support/http-routing.ts";
import { eventually, type TestLab } from "../support/lab.ts";
import {
  addCertificate,
  crashSites,
  createSite,
  removeCertificate,
  removeSite,
  shareImage,
  tenAtOnce,
} from "./sites.ts";
import { changeTimeoutMs, handshake, type Visitors } from "./visitors.ts";

export type Stage =
  "visited" | "a tenth deployed" | "deployed" | "crashed" | "renewed" | "proxies replaced" | "removed";

interface Scenario {
  readonly sites: readonly string[];
  /** They collect the failures. */
  readonly visitors: Visitors;
  /** The scenario waits for this. After "proxies replaced", nobody visits meanwhile. */
  readonly after?: (stage: Stage) => Promise<void>;
}

/** The visited site's service for WebSockets. */
export const chat = "chat";
const chatScript = String.raw`
  while read -r name value && [ -n "$value" ]; do case $name in [Uu]pgrade:) upgrade=$value;; esac; done
  if [ -n "$upgrade" ]; then
    printf 'HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n'
    printf 'Sec-WebSocket-Accept: ${handshake.accept}\r\n\r\n'
    exec cat
  fi
  printf 'HTTP/1.0 200 OK\r\n\r\n${chat}'`;
export const chatCommand = ["nc", "-ll", "-p", "80", "-e", "sh", "-c", chatScript];

/** Keeps requesting a site, and holds an idle connection and a WebSocket to each host. */
export async function visit(lab: TestLab, { visitors, site }: { visitors: Visitors; site: string }) {
  await visitors.until([site, chat]);
  await using stack = new AsyncDisposableStack();
  for (const _host of lab.hosts) stack.use(await visitors.chat(chat));
  for (const _host of lab.hosts) stack.use(visitors.idle(site));
  stack.use(visitors.request([site]));
  return stack.move();
}

/** @param lab a swarm with HTTP routing. */
export async function runScenario(lab: TestLab, { sites, visitors, after }: Scenario): Promise<void> {
  const [visited = "", ...others] = sites;
  const image = await shareImage(lab);
  const deploy = async (names: readonly string[], options?: { readonly command: readonly string[] }) => {
    await tenAtOnce(names, async (site) => {
      await createSite(lab, site, { ...options, image });
      await addCertificate(lab, site, 1);
    });
    await visitors.until(names, ({ body, serial }, site) => body === site && serial === 1);
  };

  await deploy([visited]);
  await deploy([chat], { command: chatCommand });
  {
    await using _visit = await visit(lab, { visitors, site: visited });
    await after?.("visited");
    const tenth = Math.ceil(sites.length / 10);
    await deploy(sites.slice(1, tenth));
    await after?.("a tenth deployed");
    await deploy(sites.slice(tenth));
    await after?.("deployed");

    await crashSites(lab, others);
    await visitors.until(others);
    await after?.("crashed");

    await tenAtOnce(others, async (site) => {
      await addCertificate(lab, site, 2);
      await removeCertificate(lab, site, 1);
    });
    await visitors.until(others, ({ serial }) => serial === 2);
  }
  await after?.("renewed");
  {
    await using _requests = visitors.request(sites);
    await replaceProxies(lab);
  }
  await after?.("proxies replaced");

  await using _visit = await visit(lab, { visitors, site: visited });
  await tenAtOnce(others, (site) => removeSite(lab, site));
  await visitors.until(others, ({ status }) => status === 503);
  const haveLeft = async () => {
    const lists = await Promise.all(lab.hosts.map(({ number }) => lab.ok(number, "ps", "--format", "{{.Networks}}")));
    return !others.some((site) => lists.join().includes(`${site}_default`));
  };
  await eventually("tasks and proxies have left the networks", haveLeft, { timeoutMs: changeTimeoutMs });
  await after?.("removed");
}

async function replaceProxies(lab: TestLab): Promise<void> {
  await weft(lab, 1, "http", "enable", "--trust", "192.0.2.0/24");
  await eventually("the earlier proxies have ended", async () => {
    const states = await lab.ok(1, "service", "ps", "--format", "{{.CurrentState}}", "weft-http");
    return states.match(/^Running/gm)?.length === lab.hosts.length;
  });
}

// Small sites, each with a network and a service. They are made through the API, which costs far less than commands.
import assert from "node:assert/strict";
import * as z from "zod";
import { makeCertificate } from "../../src/lib/base/testing-certificate.ts";
import { callDocker } from "../support/call-docker.ts";
import type { TestLab } from "../support/lab.ts";
import { hostNameOf } from "./visitors.ts";

export function siteNames(count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `site${index}`);
}

/** The command of a web server whose page is this text. */
export function serving(text: string): readonly string[] {
  return ["sh", "-c", `echo ${text} > /tmp/index.html; exec httpd -f -p 80 -h /tmp`];
}

export function routeLabels(site: string): Readonly<Record<string, string>> {
  return { "com.docker.lb.hosts": hostNameOf(site), "com.docker.lb.port": "80" };
}

const certificates = new Map<string, string>();

/** Each is made once, so a benchmark can make them before it measures. */
export function certificateOf(site: string, serial: number): string {
  const make = () => makeCertificate({ names: [`DNS:${hostNameOf(site)}`], serial, days: 60 + serial }).pem;
  return certificates.getOrInsertComputed(`${site} ${serial}`, make);
}

/** Gives all hosts the same toolbox. @returns its id, for which no engine asks a registry. */
export async function shareImage(lab: TestLab): Promise<string> {
  const archive = `${lab.lab.dataDirectory}/toolbox.tar`;
  await lab.ok(1, "save", "--output", archive, "toolbox");
  await Promise.all(lab.hosts.slice(1).map(({ number }) => lab.ok(number, "load", "--input", archive)));
  return await lab.ok(1, "image", "inspect", "--format", "{{.Id}}", "toolbox");
}

export async function tenAtOnce<T>(items: readonly T[], act: (item: T) => Promise<unknown>): Promise<void> {
  for (let first = 0; first < items.length; first += 10) await Promise.all(items.slice(first, first + 10).map(act));
}

interface SiteOptions {
  readonly image: string;
  readonly command?: readonly string[];
  readonly labels?: Readonly<Record<string, string>>;
  readonly sharedNetworks?: readonly string[];
  readonly endpointMode?: "vip" | "dnsrr";
}

export async function createSite(lab: TestLab, site: string, options: SiteOptions): Promise<void> {
  const { command = serving(site), labels = routeLabels(site), sharedNetworks = [], endpointMode = "vip" } = options;
  const stack = { "com.docker.stack.namespace": site };
  await call(lab.host(1), "POST", "/networks/create", { Name: `${site}_default`, Driver: "overlay", Labels: stack });
  await call(lab.host(1), "POST", "/services/create", {
    Name: `${site}_web`,
    Labels: { ...stack, ...labels },
    TaskTemplate: {
      ContainerSpec: { Image: options.image, Command: command, Labels: { ...stack, site }, StopSignal: "SIGKILL" },
      Networks: [`${site}_default`, ...sharedNetworks].map((Target) => ({ Target })),
    },
    EndpointSpec: { Mode: endpointMode },
  });
}

export async function addCertificate(lab: TestLab, site: string, serial: number): Promise<void> {
  await call(lab.host(1), "POST", "/secrets/create", {
    Name: `${site}-${serial}`,
    Labels: { "weft.http.cert": "" },
    Data: btoa(certificateOf(site, serial)),
  });
}

export async function removeCertificate(lab: TestLab, site: string, serial: number): Promise<void> {
  await call(lab.host(1), "DELETE", `/secrets/${site}-${serial}`);
}

export async function removeSite(lab: TestLab, site: string): Promise<void> {
  await call(lab.host(1), "DELETE", `/services/${site}_web`);
  await call(lab.host(1), "DELETE", `/networks/${site}_default`);
}

const containerList = z.array(z.object({ Id: z.string(), Labels: z.object({ site: z.string().default("") }) }));

export async function crashSites(lab: TestLab, sites: readonly string[]): Promise<void> {
  const running = await Promise.all(
    lab.hosts.map(async (host) => {
      const containers = containerList.parse(await call(host, "GET", "/containers/json"));
      return containers.filter(({ Labels }) => sites.includes(Labels.site)).map(({ Id }) => ({ host, Id }));
    }),
  );
  assert.equal(running.flat().length, sites.length);
  await tenAtOnce(running.flat(), ({ host, Id }) => call(host, "POST", `/containers/${Id}/kill`));
}

async function call(...request: Parameters<typeof callDocker>): Promise<unknown> {
  const { status, body } = await callDocker(...request);
  assert.ok(status >= 200 && status < 300, `${request[1]} ${request[2]} gave ${status}: ${JSON.stringify(body)}`);
  return body;
}

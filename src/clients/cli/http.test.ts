import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { HttpStatus } from "../../server/api/mod.ts";
import { type Command, parseArguments } from "./command.ts";
import {
  formatEnabled,
  formatPreview,
  formatStatus,
  formatStoppedRoutes,
  httpCommands,
  settingsOf,
  withFaults,
} from "./http.ts";

const route = {
  route: "a.example/",
  url: "",
  service: "shop",
  running: 2,
  wanted: 2,
  certificate: "-",
  leadsTo: "",
  fault: "",
};
const status: HttpStatus = {
  isEnabled: true,
  routes: [route, { ...route, route: "b.example/", fault: "no port is known: set com.docker.lb.port" }],
  nodes: [
    { name: "host1", isServing: true, fault: "" },
    { name: "host2", isServing: false, fault: "the node is down" },
  ],
};

test("weft http status reports what is served, and why something is not", () => {
  assert.equal(
    formatStatus(status),
    `ROUTE       SERVICE  TASKS  CERTIFICATE  STATUS
a.example/  shop     2/2    -            served
b.example/  shop     2/2    -            no port is known: set com.docker.lb.port
host2: no proxy runs, the node is down
`,
  );
  const off = formatStatus({ ...status, isEnabled: false });
  assert.match(off, /a\.example.* HTTP routing is not enabled\n/);
  assert.match(off, /weft http enable\n$/);
});

test("weft http status names a served route with failed requests, and says in its row if they are over a tenth", () => {
  const shown = (good: number) => formatStatus({ ...status, routes: [{ ...route, lastMinute: { good, failed: 5 } }] });
  assert.match(shown(44), /^a\.example\/: 5 of 49 requests have failed in the last minute\. .* logs .* shop$/m);
  assert.match(shown(44), / served, but requests fail$/m);
  assert.match(shown(45), / served\n.*5 of 50 requests have failed/s);
});

test("weft http enable names what will not work yet", () => {
  const response = { httpPort: 80, withTraefik: [], unable: [], untrusted: [], notes: [], routes: [] };
  assert.equal(formatEnabled(response).split("\n").length, 2);
  assert.match(formatEnabled({ ...response, withTraefik: ["web"] }), /of web are ignored\. .*--traefik-labels/);
  assert.match(formatEnabled({ ...response, unable: ["host2"] }), /host2.*install .* haproxy 2\.6 or newer/);
  assert.match(formatEnabled(response), /start in the background/);
  assert.match(formatEnabled({ ...response, proxies: 0 }), /nothing is served/);
  assert.match(formatEnabled({ ...response, proxies: 2 }), /port 80 of every node serves/);
  assert.match(
    formatEnabled({ ...response, untrusted: ["n1"] }),
    /on n1,.*docker node update .*weft\.trusted=true n1\n/,
  );
});

test("weft http enable sends only what is given", async () => {
  const sent = (...args: readonly string[]) => settingsOf(parseArguments(httpCommands[0] as Command, args));
  assert.deepEqual(await sent(), { cluster: "" });
  assert.deepEqual(await sent("--trust", "", "--constraint", ""), { cluster: "", constraints: [], trusted: [] });
  assert.deepEqual(await sent("--trust", "10.0.0.1,10.1.0.0/16"), {
    cluster: "",
    trusted: ["10.0.0.1", "10.1.0.0/16"],
  });
  assert.deepEqual(await sent("--ca", "production", "--staging"), await sent("--ca", "production"));
  assert.deepEqual(await sent("--ca", "none"), { cluster: "", authority: null });
  assert.deepEqual(await sent("--email", "ops@a.test"), { cluster: "", authority: { email: "ops@a.test" } });
  assert.deepEqual(await sent("--entrypoint", "Internal=8080,lan=10.0.0.1:81,all=:82,v6=[fd00::1]:83"), {
    cluster: "",
    entryPoints: {
      internal: { port: 8080 },
      lan: { port: 81, address: "10.0.0.1" },
      all: { port: 82 },
      v6: { port: 83, address: "fd00::1" },
    },
  });
  assert.deepEqual(await sent("--staging"), { cluster: "", authority: { directoryUrl: "staging" } });
  assert.deepEqual(await sent("--dns", "/opt/dns"), { cluster: "", authority: { dnsProgram: "/opt/dns" } });
  const directory = await mkdtemp(join(tmpdir(), "weft-cli-"));
  try {
    const file = join(directory, "eab");
    await writeFile(file, "customer-1\nbWFj\n");
    const binding = { keyId: "customer-1", macKey: "bWFj" };
    assert.deepEqual(await sent("--eab", file), { cluster: "", authority: { binding } });
    await writeFile(file, "customer-1");
    await assert.rejects(sent("--eab", file), /eab must contain two words for --eab/);
  } finally {
    await rm(directory, { recursive: true });
  }
});

test("a wrong value is refused with what was given and what is expected", () => {
  const refused = (...args: readonly string[]) => {
    try {
      parseArguments(httpCommands[0] as Command, args);
      return "";
    } catch (error) {
      return (error as Error).message;
    }
  };
  assert.equal(refused("--log", "some"), 'weft http enable: --log is "some": expected errors or all');
  assert.equal(refused("--http", "80000"), 'weft http enable: --http is "80000": expected a port from 1 to 65535');
  assert.match(refused("--trust", "10.0.0.0/8,x"), /expected comma-separated IP addresses or networks/);
  assert.match(
    refused("--entrypoint", "a=1,internal"),
    /expected NAME=PORT or NAME=ADDRESS:PORT, such as internal=8080$/,
  );
  assert.match(refused("--entrypoint", "internal=99999"), /expected NAME=PORT/);
  assert.equal(
    refused("--traefik-label"),
    'weft http enable: unknown option "--traefik-label"; did you mean --traefik-labels?',
  );
});

test("a restart lists only the routes whose entry point is unknown", () => {
  const fault = "public is unknown: set its port with weft http enable --entrypoint public=PORT";
  const routes = [...status.routes, { ...route, route: "c.example/", fault, faultCode: "unknown-entry-point" }];
  assert.equal(
    formatStoppedRoutes({ ...status, routes }),
    `These HTTP routes are not served:\n  c.example/ (shop): ${fault}\n`,
  );
  assert.equal(formatStoppedRoutes({ ...status, routes, isEnabled: false }), "");
  assert.equal(formatStoppedRoutes(status), "");
  const withCode = (fault: string, faultCode: string) =>
    formatStoppedRoutes({ ...status, routes: [{ ...route, fault, faultCode }] });
  assert.match(withCode("in other words", "unknown-entry-point"), /in other words/);
  assert.equal(withCode(fault, ""), "");
});

test("a dry run lists routes with what happens to them", () => {
  const routes = [
    { route: "a.example/", service: "a", effect: "opens", reason: "" },
    { route: "b.example/", service: "b", effect: "closes", reason: "it is inner" },
  ];
  const table =
    "ROUTE        SERVICE   RESULT\na.example/   a         served (new)\nb.example/   b         not served (closes): it is inner\n";
  assert.equal(formatPreview({ routes, notes: ["Read it."] }), `${table}Read it.\nNothing was changed.\n`);
});

test("weft http enable calls no route served that a proxy does not reach", () => {
  const planned = ["a", "b"].map((service) => ({ route: `${service}.example/`, service, effect: "opens", reason: "" }));
  const routes = withFaults(planned, [{ route: "b.example/", service: "b", fault: "no running task" }]);
  const output = formatEnabled({
    httpPort: 80,
    proxies: 2,
    withTraefik: [],
    unable: [],
    untrusted: [],
    notes: [],
    routes,
  });
  assert.match(output, /a +served \(new\)\n.* b +open, but not served now: no running task\n$/);
});

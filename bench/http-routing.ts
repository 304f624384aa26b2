// HTTP routing beside HAProxy alone with a file written by hand, in the same kind of container on the same network:
// node bench/http-routing.ts [RUNS]. As root; needs haproxy, wrk and nginx (tools/setup.sh). Where `traefik` is on PATH,
// it runs beside them, also with middlewares.
import { setTimeout as sleep } from "node:timers/promises";
import { home } from "../src/base/installation.ts";
import { appImage, loadAppImage } from "../test/support/app-image.ts";
import { command, eventually, withLab } from "../test/support/lab.ts";
import { quantile } from "./figures.ts";

const runs = Number(process.argv[2] ?? "5");
const seconds = 4;
const connections = 32;

const nginx = `daemon off; user root; pid /tmp/pid; error_log stderr; worker_processes 1; events {}
http { access_log off; keepalive_requests 1000000; client_body_temp_path /tmp/b; proxy_temp_path /tmp/p; fastcgi_temp_path /tmp/f;
uwsgi_temp_path /tmp/u; scgi_temp_path /tmp/s; server { listen 80; location / { return 200 hello; } } }`;

/** Another task answers when one dies, as with us. */
const withRetries = `
  option redispatch 1
  retry-on conn-failure empty-response`;

const byHand = (addresses: readonly string[], more: string) => `defaults
  mode http${more}
  timeout connect 5s
  timeout client 60s
  timeout server 60s
frontend web
  bind :80
  option forwardfor
  use_backend shop if { hdr(host) -i shop.example.com }
backend shop
${addresses.map((address, index) => `  server s${index} ${address}:80`).join("\n")}
`;

const user = "ann:$2y$05$BN9tBeqb2bNocVgd.ghzWeNCn1IrVvK9PHXjJP1/H9U1CB12rd/nS";
const credentials = ["-H", `Authorization: Basic ${Buffer.from("ann:pä:ss word").toString("base64")}`];

/** One middleware for each name, by our label and for Traefik. The tasks also answer as the sign-in service. */
const middlewares = {
  headers: ["weft.http.response-header.X-Frame-Options=DENY", { headers: { frameDeny: true } }],
  password: [`weft.http.users=${user}`, { basicAuth: { users: [user] } }],
  "sign-in": ["weft.http.auth=http://shop/", { forwardAuth: { address: "http://shop/" } }],
} as const;

function forTraefik(addresses: readonly string[]): string {
  const names = Object.keys(middlewares);
  const routers = ["shop", ...names].map((name) => [
    name,
    { rule: `Host(\`${name}.example.com\`)`, service: "shop", middlewares: names.filter((one) => one === name) },
  ]);
  return JSON.stringify({
    http: {
      routers: Object.fromEntries(routers),
      middlewares: Object.fromEntries(Object.entries(middlewares).map(([name, [, one]]) => [name, one])),
      services: { shop: { loadBalancer: { servers: addresses.map((address) => ({ url: `http://${address}` })) } } },
    },
  });
}

const traefik = (await command(["sh", "-c", "command -v traefik"])).stdout.trim();

await withLab("wbhttp", 1, async (lab) => {
  await loadAppImage(lab);
  const { address, socket } = lab.host(1);
  const docker = (...args: readonly string[]) => lab.ok(1, ...args);
  await docker("swarm", "init", "--advertise-addr", address);
  await command(["env", `DOCKER_HOST=unix://${socket}`, process.execPath, `${home}/src/cli/main.ts`, "http", "enable"]);
  await docker("network", "create", "-d", "overlay", "--attachable", "front");
  const labels = ["--label", "com.docker.lb.hosts=shop.example.com", "--label", "com.docker.lb.port=80"];
  const fixed = ["service", "create", "-d", "--no-resolve-image", "--network", "front"];
  const run = ["sh", "-c", `echo '${nginx}' >/tmp/c && exec nginx -c /tmp/c`];
  await docker(...fixed, "--name", "shop", "--replicas", "2", ...labels, appImage, ...run);
  const addresses = await eventually("two tasks", async () => {
    const found = await docker("run", "--rm", "--network", "front", "toolbox", "nslookup", "tasks.shop").catch(
      () => "",
    );
    const all = [...found.matchAll(/Address.*?: (10\.[\d.]+)/g)].map(([, ip = ""]) => ip);
    return all.length === 2 ? all : undefined;
  });
  await eventually("the proxies' image", async () => (await docker("images", "-q", "weft-http:1")) !== "");
  for (const [port, more] of [[8081, ""] as const, [8082, withRetries] as const]) {
    const config = ["sh", "-c", `echo '${byHand(addresses, more)}' >/tmp/h.cfg && exec haproxy -db -f /tmp/h.cfg`];
    const mount = ["--mount", "type=bind,src=/usr,dst=/usr,ro", "--publish", `${port}:80`];
    await docker(...fixed, "--name", `hand${port}`, ...mount, "weft-http:1", ...config);
  }

  const at = (port: number, name = "shop") => [
    "-H",
    `Host: ${name}.example.com`,
    ...(name === "password" ? credentials : []),
    `http://${address}:${port}/`,
  ];
  const urls: Record<string, readonly string[]> = {
    weft: at(80),
    "by hand": at(8081),
    "by hand, with retries": at(8082),
  };
  if (traefik !== "") {
    const flags = "--entrypoints.web.address=:80 --providers.file.filename=/tmp/t.yml --global.checknewversion=false";
    const start = ["sh", "-c", `echo '${forTraefik(addresses)}' >/tmp/t.yml && exec /traefik ${flags}`];
    await docker(
      ...fixed,
      "--name",
      "traefik",
      "--mount",
      `type=bind,src=${traefik},dst=/traefik,ro`,
      "--publish",
      "8083:80",
      appImage,
      ...start,
    );
    urls["traefik"] = at(8083);
    for (const [name, [label]] of Object.entries(middlewares)) {
      const own = [`com.docker.lb.hosts=${name}.example.com`, "com.docker.lb.port=80", label];
      await docker(
        ...fixed,
        "--name",
        name,
        "--replicas",
        "2",
        ...own.flatMap((one) => ["--label", one]),
        appImage,
        ...run,
      );
      Object.assign(urls, { [`weft, ${name}`]: at(80, name), [`traefik, ${name}`]: at(8083, name) });
    }
  }

  const from = ["nsenter", `--net=/run/netns/${lab.lab.switchNamespace}`];
  for (const [name, url] of Object.entries(urls)) {
    await eventually(`${name} answers`, async () => {
      return (await command([...from, "curl", "-s", "-m", "5", ...url])).stdout === "hello";
    });
  }
  const empty = () => Object.fromEntries(Object.keys(urls).map((name): [string, number[]] => [name, []]));
  const [rates, latencies] = [empty(), empty()];
  for (let index = 0; index < runs; index++) {
    const all = Object.entries(urls);
    const first = index % all.length;
    for (const [name, url] of [...all.slice(first), ...all.slice(0, first)]) {
      const wrk = ["wrk", "-t1", `-c${connections}`, `-d${seconds}s`, "--latency", ...url];
      const { output } = await command([...from, ...wrk]);
      if (/Non-2xx|Socket errors/.test(output)) throw new Error(`${name}: ${output}`);
      rates[name]?.push(Number(/Requests\/sec:\s+([\d.]+)/.exec(output)?.[1]));
      const [, text = "", unit = "ms"] = /50%\s+([\d.]+)(us|ms|s)/.exec(output) ?? [];
      latencies[name]?.push(Number(text) * ({ us: 0.001, ms: 1, s: 1000 }[unit] ?? 1));
      await sleep(500);
    }
  }
  const median = (values: readonly number[] = []) => quantile(values, 0.5);
  for (const name of Object.keys(urls)) {
    const [rate, latency] = [median(rates[name]), median(latencies[name])];
    const share = (median(rates[name.startsWith("by hand") ? "weft" : name.replace("traefik", "weft")]) / rate).toFixed(
      3,
    );
    console.log(`${name}: ${rate.toFixed(0)} requests/s, median ${latency.toFixed(2)} ms; weft has ${share} of it`);
  }
});

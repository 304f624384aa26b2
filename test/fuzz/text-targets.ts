import assert from "node:assert/strict";
import { create } from "@bufbuild/protobuf";
import { ZodError } from "zod";
import {
  decodeCount,
  decodeEndpoint,
  encodeCount,
  encodeEndpoint,
} from "../../src/core/cluster-store/records/endpoint.ts";
import { decodePools, usedPools } from "../../src/core/cluster-store/records/pools.ts";
import { parseDockerfile } from "../../src/core/engine/dockerfile/parse.ts";
import { expandWords } from "../../src/core/engine/dockerfile/variables.ts";
import { entryFormatter, parseEntry } from "../../src/core/engine/logs/entry.ts";
import { expandTag } from "../../src/core/engine/logs/tag.ts";
import { exampleSubject } from "../../src/core/engine/logs/testing.ts";
import { formatRules, parseRules } from "../../src/core/network/mod.ts";
import { readCatalogue, volumeTags } from "../../src/features/backups/swarm/catalogue.ts";
import { Repository } from "../../src/features/backups/swarm/repository.ts";
import { defaultSettings } from "../../src/features/http-routing/haproxy/settings.ts";
import {
  decodeRules,
  defaultTraefik,
  encodeRules,
  readTraefikSettings,
  SettingsError,
} from "../../src/features/http-routing/mod.ts";
import { decodeService, encodeService } from "../../src/features/http-routing/node-messages.ts";
import { proxyService } from "../../src/features/http-routing/proxy-service.ts";
import { withRules } from "../../src/features/http-routing/proxy-sets.ts";
import { readService } from "../../src/features/http-routing/service.ts";
import { swarmFacts } from "../../src/features/http-routing/swarm-facts.ts";
import { EngineError } from "../../src/lib/base/errors.ts";
import { parseHostAccess } from "../../src/lib/base/host-access.ts";
import { ServiceSchema } from "../../src/lib/wire/gen/swarm_objects_pb.ts";
import { buildConfig } from "../../src/server/daemon/config.ts";
import { parseConfigFile, textOf } from "../../src/server/daemon/config-file.ts";
import { options } from "../../src/server/daemon/options.ts";
import type { Target } from "./fuzz.ts";

const proxies = { ...defaultSettings, readsTraefik: true };
const proxiesService = create(ServiceSchema, { spec: withRules(proxyService(proxies), { traefik: defaultTraefik }) });

/** Reads lines of the form `label=value` as a service's labels. The nodes must accept what the manager makes of them. */
function readLabels(input: Buffer): void {
  const pairs = input
    .toString()
    .split("\n")
    .map((line) => line.split(/=(.*)/s));
  const labels = Object.fromEntries(pairs.map(([name = "", value = ""]) => [name, value]));
  const spec = { annotations: { name: "web", labels }, task: { networks: [{ target: "n1" }] } };
  const service = create(ServiceSchema, { id: "s1", spec });
  const swarm = swarmFacts(
    () => ({ name: "cloth", driver: "overlay" }),
    () => [],
    () => [service, proxiesService],
  );
  const read = readService(service, swarm, [proxies]);
  if (read === undefined) return;
  // The readers report every error as a fault of the labels, also their own mistakes.
  for (const { reason } of read.faults)
    assert.doesNotMatch(reason, /^internal error|^Cannot read prop|is not (a function|iterable)$|call stack/);
  decodeService(encodeService(read.service));
}

const lines = (prefix: string, ...rests: readonly string[]) => rests.map((rest) => prefix + rest).join("\n");

export const textTargets: readonly Target[] = [
  {
    name: "devices",
    samples: ["/dev/net/tun,/dev/dri/../ttyUSB0:/dev/zigbee:rw, /dev/snd/:r"],
    refusals: [EngineError],
    parse(input) {
      for (const { hostPath } of parseHostAccess({ "weft.devices": input.toString() }).devices)
        assert.ok(`${hostPath}/`.startsWith("/dev/") && !hostPath.split("/").includes(".."), hostPath);
    },
  },
  {
    name: "policy-rules",
    samples: ["db:5432, label:tier=front:80-81/udp, *.example.com:443 [2001:db8::/32]:icmp, 10.0.0.0/8, stack:shop"],
    refusals: [SyntaxError],
    parse(input) {
      const rules = parseRules("to", input.toString());
      assert.deepEqual(parseRules("to", formatRules(rules)), rules);
    },
  },
  {
    name: "labels",
    samples: [
      lines(
        "com.docker.lb.",
        "hosts=a.example,*.b.example",
        "port=80",
        "context_root=/app",
        "context_root_rewrite=true",
      ),
      lines(
        "com.docker.lb.",
        "hosts=a.example",
        "port=80",
        "redirects=http://a.example,https://b.example",
        "max_fails=3",
        "fail_timeout=10s",
        "sticky_session_cookie=id",
      ),
      `${lines("com.docker.lb.", "hosts=a.example", "port=80")}\n${lines("weft.http.", "sticky=header:X-Id", "drain=90s")}`,
      "com.docker.ucp.mesh.http.1=external_route=http://a.example,internal_port=80,redirect=https://b.example",
      lines(
        "traefik.http.",
        "routers.a.rule=Host(`a.example`) && (PathPrefix(`/p`) || Path(`/q`))",
        "services.a.loadbalancer.server.port=80",
      ),
      lines(
        "traefik.http.",
        "routers.a.rule=Host(`a.example`) && PathPrefix(`/p`)",
        "routers.a.middlewares=m",
        "middlewares.m.stripprefix.prefixes=/p",
        "services.a.loadbalancer.server.port=80",
      ),
      lines(
        "traefik.http.",
        "routers.a.rule=HostRegexp(`^[a-z]+\\.example$`) && !ClientIP(`10.0.0.0/8`)",
        "routers.a.middlewares=c",
        "middlewares.c.chain.middlewares=f,h,r,e,l",
        "middlewares.f.forwardauth.address=http://web:9091/verify",
        "middlewares.h.headers.customresponseheaders.x-a=b",
        "middlewares.r.redirectregex.regex=^http://(.*)",
        "middlewares.r.redirectregex.replacement=https://$1",
        "middlewares.e.errors.status=500-599",
        "middlewares.e.errors.service=a",
        "middlewares.l.ratelimit.average=10",
        "services.a.loadbalancer.server.port=80",
        "services.a.loadbalancer.healthcheck.path=/up",
      ),
      `${lines("com.docker.lb.", "hosts=a.example", "port=80")}\n${lines("weft.http.", "auth=https://a.example/v", "rate=5/s", "cors=*", "users=a:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=")}`,
      lines(
        "traefik.tcp.",
        "routers.d.rule=HostSNI(`d.example`)",
        "routers.d.tls.passthrough=true",
        "services.d.loadbalancer.server.port=5432",
      ),
    ],
    words: ["`", "&&", "||", "!", "Host(`", "@file", "$", "#"],
    refusals: [],
    parse: readLabels,
  },
  {
    name: "dockerfile",
    samples: [
      '# escape=\\\nARG V=1\nFROM --platform=linux a:$V AS b\nENV A="b c" \\\n D=e\nCOPY --from=b --chmod=755 ["a", "b"]\nEXPOSE 80/tcp\n',
      'FROM a\nRUN --mount=type=cache,target=/c <<-E cat\n\tx\n\tE\nHEALTHCHECK --interval=5s CMD ["a"]\nONBUILD LABEL a=b\n',
    ],
    words: ["ONBUILD ", "<<E", "\\\n", "--a=", "#"],
    refusals: [EngineError],
    hasOwnTest: true,
    parse: (input) => parseDockerfile(input.toString()),
  },
  {
    name: "dockerfile-variables",
    samples: [`$a "\${a:-\${b:+c}}" '$a' \\$a`, `\${a##*/} \${a%.?z} \${a//b*/c} \${a:?unset}`],
    words: ["${", "${a:-", "}", "$a", "?"],
    refusals: [EngineError],
    parse: (input) =>
      expandWords(input.toString(), { escapeChar: "\\", lookUp: (name) => (name === "a" ? "/a/b.gz" : undefined) }),
  },
  {
    name: "go-template",
    samples: [
      'a {{- .ID -}} {{/* b */}}{{join "-" (index .ContainerLabels `a`) (join (split .Name ".") "\\n") 1 .Name}}',
      '{{range $k, $v := .ContainerLabels}}{{if eq $k "a" "b"}}{{continue}}{{else if not $v}}{{break}}{{end}}{{$v | js}}{{end}}',
      '{{define "t"}}{{with $x := or . ""}}{{template "t" (slice $x 1)}}{{end}}{{end}}{{block "b" .Name}}{{template "t" .}}{{end}}',
      `{{$s := json .}}{{range 9}}{{$s = printf "%-5[1]s %#[2]x %.*[4]e" $s '\\n' 3 1.5}}{{end}}{{pad (title $s) 1 2 | len}}`,
    ],
    words: ["{{", "}}", "(print ", "/*", "*/", "{{range 999999}}", "{{end}}", "$s ", "%999999s", " | "],
    refusals: [EngineError],
    parse: (input) => expandTag(input.toString(), { subject: exampleSubject, options: {} }),
  },
  {
    name: "daemon-json",
    samples: [
      '{"hosts":["unix:///run/a.sock","tcp://127.0.0.1:2375"],"tls":false,"labels":["a=b"],"debug":true,"mtu":1400,"bip":"10.1.0.1/16"}',
      '{"log-driver":"json-file","log-opts":{"max-size":"1m"},"features":{"buildkit":true},"default-shm-size":"64m"}',
      '{"default-address-pools":[{"base":"10.0.0.0/8","size":24}],"default-ulimits":{"nofile":{"Name":"nofile","Soft":1,"Hard":2}}}',
      '{"runtimes":{"a":{"path":"/bin/a"}},"default-network-opts":{"bridge":{"com.docker.network.driver.mtu":"1400"}}}',
      '{"registry-mirrors":["https://a.example"],"proxies":{"http-proxy":"http://a.example:3128"},"dns":["10.0.0.1"],"builder":{}}',
      '{"cluster-store":"etcd://a.example:2379/p","cluster-advertise":"10.0.0.1:2376","metrics-addr":"127.0.0.1:9323"}',
    ],
    words: options.flatMap(({ key }) => (key === undefined ? [] : [`"${key}":"a",`])),
    refusals: [SyntaxError],
    parse: (input) => buildConfig(new Map(), parseConfigFile("daemon.json", textOf("daemon.json", input), new Map())),
  },
  {
    name: "log-entry",
    samples: ['{"log":"a\\u001b\\n","stream":"stdout","attrs":{"tag":"web"},"time":"2026-01-02T03:04:05.000000006Z"}'],
    refusals: [],
    parse(input) {
      const entry = parseEntry(input.toString());
      if (entry === undefined) return;
      for (const value of Object.values(entry.attrs ?? {})) assert.equal(typeof value, "string");
      assert.equal(parseEntry(entryFormatter(entry.stream, "", entry.attrs)(entry.log))?.log, entry.log);
    },
  },
  {
    name: "traefik-settings",
    samples: [
      "entryPoints:\n  web: &a { address: ':80', http: { middlewares: [b@file], tls: {} } }\n  c: *a\nproviders:\n  swarm:\n    constraints: '!Label(`a`, `b`) && LabelRegex(`c`, `d+`)'",
      '[http.middlewares.b.chain]\nmiddlewares = ["{{ lower "C" }}"]\n[tls.options.default]\nminVersion = "VersionTLS13"',
    ],
    words: ["__proto__", "<<: *a", "[[", "{{", "("],
    refusals: [SettingsError],
    parse(input) {
      const text = input.toString();
      const files = [{ name: text.startsWith("[") ? "a.toml" : "a.yml", text }];
      const { settings: traefik } = readTraefikSettings({ files, before: defaultTraefik });
      assert.equal(decodeRules(encodeRules({ traefik })).traefik?.unknown, undefined);
    },
  },
  {
    name: "store-endpoint",
    samples: [
      '{"id":"e1","name":"web","anonymous":false,"myAliases":["a"],"sandbox":"s1","locator":"10.0.0.1","ep_iface":{"addr":"10.1.0.2/24","mac":"02:42:0a:01:00:02","v4PoolID":"GlobalDefault/10.1.0.0/24"}}',
    ],
    refusals: [SyntaxError, ZodError],
    parse(input) {
      const endpoint = decodeEndpoint(input.toString());
      assert.deepEqual(decodeEndpoint(encodeEndpoint(endpoint)), endpoint);
    },
  },
  {
    name: "store-pools",
    samples: [
      '{"Scope":"global","Subnets":{"GlobalDefault/10.1.0.0/24/10.1.0.0/25":{"Pool":"10.1.0.0/24","RefCount":1}}}',
    ],
    refusals: [SyntaxError, ZodError],
    parse: (input) => usedPools(decodePools(input.toString())),
  },
  {
    name: "store-count",
    samples: ['{"Count":3}'],
    // The audit repairs a count that is wrong, so it must be able to read any.
    refusals: [],
    parse(input) {
      const count = decodeCount(input.toString());
      assert.equal(decodeCount(encodeCount(count)), count);
    },
  },
  {
    name: "backup-catalogue",
    samples: [
      '{"name":"data","identity":{"id":"a","generation":1},"snapshotId":"0123abcd","timeMs":2000,"bytes":5,"services":["db"],"labels":{"a":"b"}}',
      '{"swarmId":"s","nodeId":"n","isLocked":false,"nodes":[{"name":"h","address":"10.0.0.1","isManager":true}]}',
      `{"id":"sha256:${"0".repeat(64)}","names":["web:1"]}`,
    ],
    refusals: [],
    parse(input) {
      const read = (tags: readonly string[]) => readCatalogue([{ id: "e", timeMs: 0, tags }]).volumes;
      const values = [input.toString("base64url"), input.toString()];
      const volumes = read(["volume", "records", "image"].flatMap((kind) => values.map((text) => `${kind}=${text}`)));
      for (const { timeMs } of volumes) assert.doesNotThrow(() => new Date(timeMs).toISOString());
      assert.equal(JSON.stringify(read(volumeTags(volumes))), JSON.stringify(volumes));
    },
  },
  {
    name: "backup-repository",
    samples: [
      "s3:https://s3.example/bucket/path",
      "sftp:me@host.example:/srv/weft",
      "sftp://me@host.example:2222//srv",
      "rest:https://me:secret@host.example:8000/path/",
    ],
    refusals: [EngineError],
    parse(input) {
      const credentials = { password: "p", s3KeyId: "i", s3Secret: "s", sshKey: "k", knownHosts: "h" };
      const repository = new Repository({ ...credentials, location: input.toString() });
      const { location } = repository.reveal();
      assert.match(location, /^(s3|sftp|rest):\S+$/);
      assert.ok(repository.ofVolume("data").reveal().location.startsWith(location));
    },
  },
];

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { homedir } from "node:os";
import { test } from "node:test";
import { apiSettings } from "./api-settings.ts";
import { parseCommandLine } from "./command-line.ts";
import { buildConfig, reloaded, settingsForRestart } from "./config.ts";
import { parseConfigFile, textOf } from "./config-file.ts";
import { helpText } from "./help.ts";
import { flagsIn } from "./help-lines.ts";
import { fileOnlyKeys, options } from "./options.ts";
import { reloadAttributes } from "./reload-event.ts";

const config = (...args: string[]) => buildConfig(parseCommandLine(args), new Map());
const fromFile = (file: unknown, ...args: string[]) => {
  const flags = parseCommandLine(args);
  return buildConfig(flags, parseConfigFile("/d.json", JSON.stringify(file), flags));
};

const recorded = (name: string) => readFile(new URL(`testdata/${name}`, import.meta.url), "utf8");

for (const engine of ["28", "20.10"]) {
  test(`every flag of dockerd ${engine} is in the table, with its short form`, async () => {
    const flags = flagsIn(await recorded(`dockerd-${engine}-help.txt`));
    assert.ok(flags.length > 75, `only ${flags.length} flags found in the recorded help`);
    for (const { short, name } of flags) {
      const option = options.find((one) => one.name === name);
      assert.ok(option !== undefined, `--${name} is missing`);
      assert.equal(option.short, short, `short form of --${name}`);
    }
  });

  test(`every key of daemon.json that dockerd ${engine} knows is taken or refused by name`, async () => {
    const keys = (await recorded(`dockerd-${engine}-keys.txt`)).trim().split("\n");
    const [path, flags] = ["/d.json", new Map()];
    // compat: null means "not given" for every kind of value.
    parseConfigFile(path, JSON.stringify(Object.fromEntries(keys.map((key) => [key, null]))), flags);
  });
}

test("a key in the flag's spelling is taken as dockerd takes it, and a warning names the right one", () => {
  const { warnings, labels } = fromFile({ label: ["a=b"], "registry-mirror": ["https://m"], validate: true });
  assert.deepEqual(labels, []);
  assert.deepEqual(warnings, [
    '"label" has no effect: did you mean "labels"?',
    '"registry-mirror" has no effect: did you mean "registry-mirrors"?',
    '"validate" has no effect: it is for the command line only',
  ]);
  assert.match(fromFile({ builder: { gc: {} } }).warnings[0] ?? "", /^"builder" has no effect/);
});

// These flags and keys have the same names. The last two were added after 29.5.
test("what dockerd 29 has more than 28 does not keep weftd from starting", () => {
  const file = {
    "firewall-backend": "nftables",
    "bridge-accept-fwmark": "0x1/0x1",
    "nri-opts": { enable: false, "plugin-path": "/opt/nri/plugins" },
    "default-stop-timeout": 42,
  };
  const { warnings, runtime } = fromFile(file);
  assert.deepEqual(warnings, [
    "--bridge-accept-fwmark has no effect: marks do not open bridge networks; publish ports instead",
  ]);
  assert.equal(runtime.stopTimeoutSeconds, 42);
  const { warnings: more } = config("--firewall-backend=iptables", "--nri-opts", "enable=true");
  assert.deepEqual(
    more.map((warning) => warning.split(" ")[0]),
    ["--firewall-backend", "--nri-opts"],
  );
  assert.throws(() => config("--firewall-backend=pf"), /it must be one of iptables, nftables/);
  assert.throws(() => config("--default-stop-timeout=-1"), /must be between 0 and/);
  assert.equal(fromFile({ "apparmor-profile": "/x" }).runtime.apparmorProfile, "/x");
  assert.equal(config().runtime.stopTimeoutSeconds, 10);
  assert.equal(reloaded(config(), config("--default-stop-timeout=0")).runtime.stopTimeoutSeconds, 0);
});

test("the key for dockerd 29.10's extensions gets a warning, whatever its shape", () => {
  for (const extensions of [["org.mobyproject.jobs.v1"], { "org.mobyproject.jobs.v1": { enabled: true } }]) {
    assert.match(fromFile({ extensions }).warnings.join(), /^"extensions" has no effect: /);
  }
});

test("a key that is nearly right is named with the right one", () => {
  for (const [key, meant] of [
    ["log-drivers", "log-driver"],
    ["log_driver", "log-driver"],
    ["logDriver", "log-driver"],
    ["regsitry-mirrors", "registry-mirrors"],
    ["Debug", "debug"],
  ]) {
    assert.throws(() => fromFile({ [key as string]: 1 }), {
      message: `unable to configure the Docker daemon with file /d.json: the following directives don't match any configuration option: ${key}; for "${key}" did you mean "${meant}"?`,
    });
  }
  assert.throws(() => fromFile({ nonsense: 1 }), /any configuration option: nonsense$/);
  assert.throws(() => fromFile({ proxies: { "http-proxi": "x" } }), /did you mean "http-proxy"\?$/);
  assert.deepEqual(fromFile({ "default-address-pool": [] }).warnings, [
    '"default-address-pool" has no effect: did you mean "default-address-pools"?',
  ]);
});

test("fields within a value are found in any letter case", () => {
  const { networks, runtime } = fromFile({
    "default-address-pools": [{ Base: "10.50.0.0/16", Size: 24 }],
    "default-ulimits": { nofile: { name: "nofile", soft: 10, HARD: 20 } },
    runtimes: { crun: { Path: "/usr/bin/crun" } },
  });
  assert.equal(networks.defaultAddressPools?.[0]?.size, 24);
  assert.deepEqual(runtime.ulimits, [{ name: "nofile", soft: 10, hard: 20 }]);
  assert.deepEqual(runtime.runtimes, { crun: { path: "/usr/bin/crun" } });
});

test("daemon.json is read in the encoding that its byte-order mark names, or refused", () => {
  const text = '{"labels": ["site=Zürich"]}';
  const utf16 = Buffer.from(`\uFEFF${text}`, "utf16le");
  for (const bytes of [Buffer.from(text), Buffer.from(`\uFEFF${text}`), utf16, Buffer.from(utf16).swap16()]) {
    assert.equal(textOf("/d.json", bytes), text);
  }
  const refuse = (bytes: Buffer, reason: string) =>
    assert.throws(() => textOf("/d.json", bytes), {
      name: "SyntaxError",
      message: `unable to configure the Docker daemon with file /d.json: ${reason}`,
    });
  refuse(Buffer.from(text, "latin1"), "it is not UTF-8: save it as UTF-8");
  refuse(
    Buffer.from('{"a": 1}', "utf16le"),
    "it has NUL characters, as UTF-16 without a byte-order mark: save it as UTF-8",
  );
});

test("broken JSON is reported with its line", () => {
  assert.throws(() => parseConfigFile("/d.json", '{\n  "debug": true,\n}', new Map()), {
    message:
      "unable to configure the Docker daemon with file /d.json: invalid JSON: invalid character '}' looking for beginning of object key string (line 3, column 1)",
  });
});

test("--graph is the old name of --data-root", () => {
  assert.equal(config("-g", "/srv/docker").dataRoot, "/srv/docker");
  assert.equal(fromFile({ graph: "/srv/docker" }).dataRoot, "/srv/docker");
  assert.throws(() => config("--graph", "/a", "--data-root", "/b"), /cannot specify both "--graph" and "--data-root"/);
});

test("what would be unsafe or is not what was requested is refused by flag and by key", () => {
  for (const [args, file] of [
    [["--userns-remap", "default"], { "userns-remap": "default" }],
    [["--selinux-enabled"], { "selinux-enabled": true }],
  ] as const) {
    assert.throws(() => config(...args), { name: "SyntaxError", message: / is not supported: / });
    assert.throws(() => fromFile(file), { name: "SyntaxError", message: / is not supported: / });
  }
  assert.throws(() => config("--rootless"), /--rootless is not supported: weftd needs root/);
});

test("names, short forms and keys are unique, and our help names every option", () => {
  const unique = (values: readonly (string | undefined)[]) => {
    const given = values.filter((value) => value !== undefined);
    assert.equal(new Set(given).size, given.length);
  };
  unique(options.map((option) => option.name));
  unique(options.map((option) => option.short));
  unique([...options.map((option) => option.key), ...fileOnlyKeys.map(({ key }) => key)]);
  const help = helpText();
  for (const option of options) assert.ok(help.includes(`--${option.name}`), option.name);
});

test("the command line is read as pflag reads it", () => {
  const given = parseCommandLine(
    "-DH unix:///a -Hunix:///b -l=debug --icc=false --mtu 1400 --label a=1 --label=b=2 --log-opt max-size=1m".split(
      " ",
    ),
  );
  assert.deepEqual(Object.fromEntries(given), {
    debug: true,
    host: ["unix:///a", "unix:///b"],
    "log-level": "debug",
    icc: false,
    mtu: 1400,
    label: ["a=1", "b=2"],
    "log-opt": { "max-size": "1m" },
  });
});

for (const [line, message] of [
  ["--nope", "unknown flag: --nope"],
  ["-Z", "unknown shorthand flag: 'Z' in -Z"],
  ["--mtu", "flag needs an argument: --mtu"],
  ["-H", "flag needs an argument: 'H' in -H"],
  ["--mtu x", 'invalid argument "x" for "--mtu" flag: strconv.ParseInt: parsing "x": invalid syntax'],
  [
    "--debug=maybe",
    'invalid argument "maybe" for "-D, --debug" flag: strconv.ParseBool: parsing "maybe": invalid syntax',
  ],
  ["run", '"weftd" accepts no arguments: "run"'],
] as const) {
  test(`weftd ${line}: ${message}`, () => {
    assert.throws(() => parseCommandLine(line.split(" ")), { name: "SyntaxError", message });
  });
}

for (const [line, pattern] of [
  ["--userns-remap default", /--userns-remap is not supported: root in a container would be root on the host/],
  ["-H tcp://0.0.0.0:2375", /without --tlsverify everybody who reaches the port is root/],
  [
    "-H tcp://127.0.0.1:2375",
    /every page in a browser; give --tlsverify, or --insecure-tcp-without-tls or --tls=false/,
  ],
  ["-H tcp://0.0.0.0:2375 --tlscacert /ca.pem", /without --tlsverify/],
  ["-H http://x", /must be unix:\/\/, tcp:\/\/ or fd:\/\//],
  ["-H unix://relative", /must be absolute/],
  [`-H unix:///${"x".repeat(120)}`, /longer than 107 bytes/],
  ["-H tcp://1.2.3.4:99999 --insecure-tcp-without-tls", /tcp:\/\/ADDRESS:PORT/],
  ["--data-root rel", /"rel" for --data-root: it must be an absolute path/],
  ["--log-level loud", /must be one of debug, info/],
  ["--bip 10.0.0.1", /--bip: it must be an IPv4 address with its prefix/],
  ["--mtu 10", /between 68 and 65535/],
  ["--dns one.one", /--dns: it must be an IP address/],
  ["--label x", /bad attribute format: x/],
  ["--label a=1 --label a=2", /conflict labels for a=2 and a=1/],
  ["-b br0 --bip 10.0.0.1/8", /mutually exclusive/],
  ["--default-address-pool base=10.0.0.0/8", /size must be between 8 and 32/],
  ["--default-address-pool bass=10.0.0.0/8,size=24", /unexpected key 'bass'/],
  ["--default-shm-size huge", /must be a size/],
  ["--default-runtime kata", /specified default runtime 'kata' does not exist/],
  ["--add-runtime runc=/usr/bin/crun", /runtime name 'runc' is reserved/],
  ["--add-runtime crun", /name=path/],
  ["--registry-mirror mirror", /not an http or https URL/],
] as const) {
  test(`weftd ${line.slice(0, 60)} is refused`, () => {
    assert.throws(() => config(...line.split(" ")), { name: "SyntaxError", message: pattern });
  });
}

test("defaults are dockerd's", () => {
  const made = config();
  assert.deepEqual(made.listeners, [{ kind: "unix", path: "/var/run/docker.sock", group: "docker" }]);
  assert.equal(made.dataRoot, "/var/lib/docker");
  assert.equal(made.networks.mtuBytes, 1500);
  assert.equal(made.networks.icc, true);
  assert.equal(made.defaultShmSizeBytes, 64 * 1024 * 1024);
  assert.deepEqual(made.warnings, []);
});

test("what changes nothing is taken with a warning", () => {
  const made = config("--firewall-backend=iptables", "--userland-proxy=true");
  assert.equal(made.warnings.length, 1);
  assert.match(made.warnings[0] ?? "", /^--firewall-backend has no effect: /);
});

test("tcp:// with --tlsverify is taken, IPv6 too", () => {
  const [first, second] = config("-H", "tcp://[::1]:2376", "-H", "tcp://:0", "--tlsverify").listeners;
  assert.equal(first?.kind === "tcp" ? first.host : "", "::1");
  assert.equal(second?.kind === "tcp" ? second.host : "", "127.0.0.1");
  assert.equal(second?.kind === "tcp" ? second.tls?.clientCaFile : "", `${homedir()}/.docker/ca.pem`);
});

test("who may call on tcp://, in dockerd 28's meaning of the flags", () => {
  const what = (made: ReturnType<typeof config>) => {
    const [first] = made.listeners;
    assert.ok(first?.kind === "tcp");
    const tls = first.tls === undefined ? "plain" : first.tls.clientCaFile === undefined ? "unverified" : "verified";
    return `${tls} on ${first.port}${made.warnings.length > 0 ? ", warned" : ""}`;
  };
  const given = (...flags: string[]) => what(config("-H", "tcp://127.0.0.1", ...flags));
  assert.equal(given("--tlsverify"), "verified on 2376");
  assert.equal(given("--tls"), "verified on 2376");
  assert.equal(given("--tls", "--insecure-tcp-without-tls"), "verified on 2376");
  assert.equal(given("--tls=false", "--tlsverify"), "verified on 2376");
  assert.equal(given("--tlsverify=false"), "unverified on 2376, warned");
  assert.equal(given("--tls", "--tlsverify=false"), "unverified on 2376, warned");
  assert.equal(given("--tls=false"), "plain on 2375, warned");
  assert.equal(given("--insecure-tcp-without-tls"), "plain on 2375, warned");
  const file = (json: object) => what(fromFile({ hosts: ["tcp://127.0.0.1"], ...json }));
  assert.equal(file({ tls: true, tlscacert: "/ca", tlscert: "/c", tlskey: "/k" }), "verified on 2376");
  assert.equal(file({ tlsverify: false }), "unverified on 2376, warned");
  assert.equal(file({ tls: false }), "plain on 2375, warned");
  assert.throws(() => file({}), /without --tlsverify everybody/);
  assert.match(
    config("-H", "tcp://[::1]:2375", "--tls=false").warnings.join(),
    /^API is accessible on http:\/\/\[::1\]:2375 without encryption\.\n {9}Access to the remote API is equivalent to root/,
  );
});

test("daemon.json fills what no flag says", () => {
  const file = {
    mtu: 1400,
    hosts: ["unix:///x"],
    "default-address-pools": [{ base: "10.9.0.0/16", size: 24 }],
    "log-opts": { "max-size": "1m" },
    "default-shm-size": 1048576,
    features: { buildkit: true },
    proxies: { "https-proxy": "http://proxy:3128", "no-proxy": "10.0.0.0/8" },
  };
  const made = fromFile(file, "--debug");
  assert.equal(made.networks.mtuBytes, 1400);
  assert.equal(made.debug, true);
  assert.equal(made.defaultShmSizeBytes, 1048576);
  assert.deepEqual(made.registry.proxyEnvironment, { HTTPS_PROXY: "http://proxy:3128", NO_PROXY: "10.0.0.0/8" });
  assert.deepEqual(made.networks.defaultAddressPools, [{ base: { address: "10.9.0.0", prefix: 16 }, size: 24 }]);
});

test("docker info hides who logs in to a proxy, given in whichever way", () => {
  const made = fromFile({ proxies: { "http-proxy": "http://user:secret@proxy:3128/x" } });
  const environment = { HTTP_PROXY: "http://other", https_proxy: "https://token@proxy", no_proxy: "lan" };
  const { httpProxy, httpsProxy, noProxy } = apiSettings(made, environment);
  assert.deepEqual(
    [httpProxy, httpsProxy, noProxy],
    ["http://xxxxx:xxxxx@proxy:3128/x", "https://xxxxx:xxxxx@proxy", "lan"],
  );
});

test("no error, event or docker info has the password of a proxy or mirror", () => {
  const isQuiet = ({ message }: Error) => message.includes("a.example") && !message.includes("hunter2");
  const url = "https://me:hunter2@a.example/";
  const invalid = "http://me:hunter2@a.example:port";
  for (const refused of [
    () => config("--https-proxy", invalid),
    () => config("--registry-mirror", url, "--registry-mirror", invalid),
    () => config(url),
    () => fromFile({ "registry-mirrors": url }),
    () => fromFile({ "registry-mirrors": [url] }, "--registry-mirror", url),
    () => fromFile({ proxies: { "http-proxy": url } }, "--http-proxy", "me:hunter2@a.example:3128"),
    () => config("--log-driver=syslog", "--log-opt=syslog-address=tcp://me:hunter2/x@a.example"),
    () => config("--log-driver=fluentd", "--log-opt=fluentd-address=me:hunter2@a.example/path"),
  ]) {
    assert.throws(refused, isQuiet, String(refused));
  }

  const made = config("--registry-mirror", url);
  const shown = [apiSettings(made, { HTTP_PROXY: "me:hunter2@a.example:3128" }), reloadAttributes(made)];
  assert.doesNotMatch(JSON.stringify(shown), /hunter2/);
});

const prefix = "unable to configure the Docker daemon with file /d.json: ";
for (const [name, file, args, message] of [
  ["an unknown key", { nope: 1, x: 2 }, [], "the following directives don't match any configuration option: nope, x"],
  [
    "a key that is a flag too",
    { debug: true, hosts: ["unix:///a"] },
    ["--debug=false", "-H", "unix:///b"],
    "the following directives are specified both as a flag and in the configuration file: debug: (from flag: false, from file: true), hosts: (from flag: [unix:///b], from file: [unix:///a])",
  ],
  ["a wrong type", { mtu: "1400" }, [], '"mtu" must be a whole number, found "1400"'],
] as const) {
  test(`daemon.json with ${name} is refused in dockerd's words`, () => {
    assert.throws(() => fromFile(file, ...args), { name: "SyntaxError", message: prefix + message });
  });
}

test("broken JSON in daemon.json is refused", () => {
  assert.throws(() => parseConfigFile("/d.json", "{", new Map()), /with file \/d.json: invalid JSON/);
  assert.throws(() => parseConfigFile("/d.json", "[]", new Map()), /must hold one JSON object/);
  assert.equal(parseConfigFile("/d.json", "  ", new Map()).size, 0);
});

test("reloaded() takes over what Docker reloads and nothing else", () => {
  const made = reloaded(config("--mtu", "1400"), config("--debug", "--mtu", "1300", "--label", "a=b"));
  assert.equal(made.networks.mtuBytes, 1400);
  assert.equal(made.logLevel, "debug");
  assert.deepEqual(made.labels, ["a=b"]);
});

test("settingsForRestart() names what changed and is not reloaded", () => {
  const file = (settings: object) => parseConfigFile("/d.json", JSON.stringify(settings), new Map());
  const before = file({ mtu: 1400, labels: ["a=b"], dns: ["10.0.0.1"], bip: "10.1.0.1/16" });
  const after = file({ mtu: 1400, labels: ["c=d"], dns: ["10.0.0.2"], ipv6: true });
  assert.deepEqual(settingsForRestart(before, after), ["bip", "dns", "ipv6"]);
  assert.deepEqual(settingsForRestart(before, before), []);
});

test("the default bridge's addresses are read in both families", () => {
  const { networks } = fromFile({
    ipv6: true,
    bip6: "fd00::1/64",
    "fixed-cidr-v6": "fd00::7:0/112",
    "default-gateway-v6": "fd00::9",
    "host-gateway-ips": ["192.0.2.1", "2001:db8::1"],
    "default-network-opts": { bridge: { "com.docker.network.driver.mtu": "1400" } },
    "userland-proxy": false,
    "allow-host-access": ["/dev/net/tun"],
    "dns-cache": true,
    "allow-direct-routing": true,
  });
  assert.deepEqual(networks.bip6, { address: "fd00::1", prefix: 64 });
  assert.equal(networks.defaultGateway6, "fd00::9");
  assert.deepEqual(networks.hostGateways, ["192.0.2.1", "2001:db8::1"]);
  assert.deepEqual(networks.networkOptions, { bridge: { "com.docker.network.driver.mtu": "1400" } });
  assert.equal(networks.userlandProxy, false);
  assert.deepEqual([networks.dnsCache, config().networks.dnsCache], [true, false]);
  assert.equal(networks.directRouting, true);
  assert.equal(config("--bridge", "none").networks.bridgeDisabled, true);
  for (const [args, reason] of [
    [["-b", "br0", "--bip", "10.1.0.1/16"], /You specified -b & --bip, mutually exclusive options/],
    [["--bip6", "10.1.0.1/16"], /must be an IPv6 address with its prefix/],
    [["--host-gateway-ip", "1.1.1.1", "--host-gateway-ip", "2.2.2.2"], /only one IPv4 address is allowed/],
    [["--default-network-opt", "bridge=x"], /must be driver=option=value/],
  ] as const) {
    assert.throws(() => config(...args), reason);
  }
});

test("the oldest API version served comes from daemon.json or the environment", () => {
  const made = (environment: Readonly<Record<string, string>>) => buildConfig(new Map(), new Map(), environment);
  assert.equal(made({}).minimumApiVersion, 24);
  assert.equal(made({ DOCKER_MIN_API_VERSION: "1.44" }).minimumApiVersion, 44);
  assert.equal(fromFile({ "min-api-version": "1.40" }).minimumApiVersion, 40);
  assert.throws(() => made({ DOCKER_MIN_API_VERSION: "1.12" }), /"1\.12": it must be between 1\.24 and 1\.57/);
});

test("a cluster store is taken by flag and by key", () => {
  const flags = config(
    "--cluster-store=etcd://10.0.0.1",
    "--cluster-advertise",
    "eth0:2376",
    "--cluster-store-opt",
    "discovery.ttl=30",
  );
  const file = {
    "cluster-store": "etcd://10.0.0.1",
    "cluster-advertise": "eth0:2376",
    "cluster-store-opts": { "discovery.ttl": "30" },
  };
  assert.deepEqual(fromFile(file).clusterStore, flags.clusterStore);
  assert.equal(flags.clusterStore?.heartbeatMs, 10_000);
  assert.deepEqual(apiSettings(flags).clusterStore, { url: "etcd://10.0.0.1", advertise: "eth0:2376" });
  assert.equal(config().clusterStore, undefined);
  assert.throws(() => config("--cluster-advertise=eth0:1"), /must be accompanied by --cluster-store configuration/);
});

// A real Consul or etcd for tests, in any network namespace.

import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { existsSync, openSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { command, eventually, type TestLab, withLab } from "./lab.ts";

const tools = fileURLToPath(new URL("../../.weft/tools", import.meta.url));

/** Each test file has its own, because files with the same name for their labs wait for each other. */
const labName = `store${hash("sha256", basename(process.argv[1] ?? "")).slice(0, 4)}`;

export type StoreKind = "consul" | "etcd-v2" | "etcd-v3";

export interface RealStore extends AsyncDisposable {
  /** The value for `--cluster-store`. */
  readonly url: string;
  /** Ends the store at once, with SIGKILL. */
  kill(): Promise<void>;
  /** Starts a store that was killed, on the same disk. */
  start(): Promise<void>;
  /** Makes the store accept connections and answer none, until `resume`. */
  freeze(): void;
  resume(): void;
  /** The text of every value, by key. */
  dump(): Promise<Readonly<Record<string, string>>>;
}

export function missingStore(kind: StoreKind): string | false {
  const program = programOf(kind);
  return existsSync(program) ? false : `no ${program}: ./weft test installs it`;
}

/** Starts a store at `address` in the namespace `netns`; without one, in this process's own. */
export async function openRealStore(
  kind: StoreKind,
  place: {
    readonly address: string;
    readonly netns?: string;
    readonly port: number;
    /** The directory of `makeTlsFiles`, for etcd only. Clients then need a certificate. */
    readonly tls?: string;
    readonly certificate?: "server" | "both";
    /** More flags for the program. */
    readonly flags?: readonly string[];
  },
): Promise<RealStore> {
  const { address, netns, port, tls } = place;
  const directory = `${process.env["WEFT_LAB_DIR"] ?? "/var/lib/weft-lab"}/store-${kind}-${port}-${process.pid}`;
  await mkdir(directory, { recursive: true });
  const enter = netns === undefined ? [] : ["nsenter", `--net=/run/netns/${netns}`];
  const flags = (kind === "consul" ? consulFlags : etcdFlags)(kind, place, directory);
  const words = [...enter, programOf(kind), ...flags, ...(place.flags ?? [])];
  const base = `${tls === undefined ? "http" : "https"}://${address}:${port}`;
  const own =
    tls === undefined ? [] : ["--cacert", `${tls}/ca.pem`, "--cert", `${tls}/client.pem`, "--key", `${tls}/client.key`];
  const curl = async (...args: readonly string[]) =>
    (await command([...enter, "curl", "-sS", "-m", "5", ...own, ...args])).stdout;
  let running: ReturnType<typeof spawn> | undefined;
  const store: RealStore = {
    url: `${kind === "consul" ? "consul" : "etcd"}://${address}:${port}`,
    start: async () => {
      const log = openSync(`${directory}/log`, "a");
      running = spawn(words[0] as string, words.slice(1), { stdio: ["ignore", log, log] });
      const leads = async () =>
        kind === "consul"
          ? /\d/.test(await curl(`${base}/v1/status/leader`))
          : (await curl(`${base}/health`)).includes("true");
      await eventually(`${kind} leads`, leads);
    },
    kill: async () => {
      const child = running;
      running = undefined;
      if (child === undefined) return;
      const ended = once(child, "exit");
      child.kill("SIGKILL");
      await ended;
    },
    freeze: () => void running?.kill("SIGSTOP"),
    resume: () => void running?.kill("SIGCONT"),
    dump: () => dumpOf(kind, base, curl),
    [Symbol.asyncDispose]: async () => {
      await store.kill();
      await rm(directory, { recursive: true, force: true });
    },
  };
  try {
    await store.start();
    return store;
  } catch (error) {
    await store[Symbol.asyncDispose]();
    throw error;
  }
}

/** Runs `count` hosts and their store, which has the address of the hosts' gateway. */
export async function withStore(
  options: { readonly kind: StoreKind; readonly count: number; readonly flags?: readonly string[] },
  body: (lab: TestLab, store: RealStore) => Promise<void>,
): Promise<void> {
  const { kind, count } = options;
  const url = `${kind === "consul" ? "consul" : "etcd"}://10.30.10.1:8500`;
  const flags = [`--cluster-store=${url}`, "--cluster-advertise=eth0:2376", ...(options.flags ?? [])];
  await withLab(
    labName,
    count,
    async (lab) => {
      // The hosts start before their store, as after a power cut.
      await using store = await openRealStore(kind, {
        address: "10.30.10.1",
        netns: lab.lab.switchNamespace,
        port: 8500,
      });
      await eventually("all hosts are registered", async () => {
        const keys = Object.keys(await store.dump()).filter((key) => key.startsWith("docker/nodes/"));
        return keys.length === count;
      });
      await body(lab, store);
    },
    { flags },
  );
}

export function programOf(kind: StoreKind): string {
  return kind === "consul" ? `${tools}/consul/usr/bin/consul` : `${tools}/etcd/usr/bin/etcd`;
}

type Place = Parameters<typeof openRealStore>[1];

function consulFlags(_kind: StoreKind, { address, port }: Place, directory: string): readonly string[] {
  return [
    ...["agent", "-server", "-bootstrap-expect=1", `-data-dir=${directory}/data`, `-bind=${address}`],
    ...[`-client=${address}`, `-http-port=${port}`, "-dns-port=-1", "-grpc-port=-1", `-server-port=${port + 1}`],
    ...[`-serf-lan-port=${port + 2}`, `-serf-wan-port=${port + 3}`, "-hcl=performance { raft_multiplier = 1 }"],
  ];
}

function etcdFlags(
  kind: StoreKind,
  { address, port, tls, certificate = "both" }: Place,
  directory: string,
): readonly string[] {
  const scheme = tls === undefined ? "http" : "https";
  const [client, peer] = [`${scheme}://${address}:${port}`, `http://${address}:${port + 1}`];
  return [
    ...["--data-dir", `${directory}/data`, "--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", `default=${peer}`],
    `--enable-v2=${kind === "etcd-v2"}`,
    ...(tls === undefined
      ? []
      : [
          "--client-cert-auth",
          `--trusted-ca-file=${tls}/ca.pem`,
          `--cert-file=${tls}/${certificate}.pem`,
          `--key-file=${tls}/${certificate}.key`,
        ]),
  ];
}

async function dumpOf(
  kind: StoreKind,
  base: string,
  curl: (...args: readonly string[]) => Promise<string>,
): Promise<Readonly<Record<string, string>>> {
  const text = (coded: string | null | undefined) => Buffer.from(coded ?? "", "base64").toString();
  const bare = (key: string) => key.replace(/^\/|\/$/g, "");
  let pairs: readonly (readonly [string, string])[];
  if (kind === "consul") {
    const all = JSON.parse((await curl(`${base}/v1/kv/?recurse=true`)) || "[]") as readonly {
      Key: string;
      Value: string;
    }[];
    pairs = all.map(({ Key, Value }) => [bare(Key), text(Value)]);
  } else if (kind === "etcd-v3") {
    const said = await curl(`${base}/v3/kv/range`, "-d", JSON.stringify({ key: "AA==", range_end: "AA==" }));
    const { kvs = [] } = JSON.parse(said) as { readonly kvs?: readonly { key: string; value: string }[] };
    pairs = kvs.map(({ key, value }) => [text(key), text(value)]);
  } else {
    interface Node {
      readonly key: string;
      readonly value?: string;
      readonly nodes?: readonly Node[];
    }
    const leaves = ({ key, value = "", nodes }: Node): readonly (readonly [string, string])[] =>
      nodes === undefined ? [[bare(key), value]] : nodes.flatMap(leaves);
    const { node } = JSON.parse(await curl(`${base}/v2/keys/?recursive=true`)) as { readonly node: Node };
    pairs = (node.nodes ?? []).flatMap(leaves);
  }
  return Object.fromEntries(pairs.filter(([, value]) => value !== ""));
}

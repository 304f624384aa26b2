import assert from "node:assert/strict";
import { enableBackups, openLabStorage, type Storage } from "../support/backup-storage.ts";
import { openPlugins } from "../support/buildx.ts";
import { weft } from "../support/doctor.ts";
import { lan } from "../support/edge.ts";
import { command, type Result, succeeds, type TestLab } from "../support/lab.ts";
import { type Checkout, checkOut, loadBaseImages } from "./checkout.ts";
import { openClient } from "./client.ts";
import { Visitor } from "./visitor.ts";

interface Backups {
  readonly storage: Storage;
  readonly passwordFile: string;
}

/** The lab, the developer, the operator and the visitor of a scenario. */
export interface Shop {
  readonly lab: TestLab;
  readonly checkout: Checkout;
  readonly visitor: Visitor;
  /** Closed at the end of the scenario, for what outlives a step. */
  readonly resources: AsyncDisposableStack;
  /** The host that gets the operator's commands. */
  manager: number;
  /** Runs a command in the project's folder, as the operator. */
  run(...words: readonly string[]): Promise<Result>;
  tryWeft(...words: readonly string[]): Promise<Result>;
  /** Like `tryWeft`, but it must succeed. Returns the standard output. */
  weft(...words: readonly string[]): Promise<string>;
  /** Deploys the checkout, which the visitor must get as soon as the command has ended. */
  deploy(...options: readonly string[]): Promise<string>;
  /** Deploys a checkout that must fail. The visitor must then get the same release as before. */
  deployFails(message: RegExp, ...options: readonly string[]): Promise<string>;
  /** The release that the visitor gets at every entry. */
  servedVersion(): Promise<string>;
  /** Enables the swarm's backups at its first call. */
  backups(): Promise<Backups>;
}

/** Nothing is deployed yet. */
export async function openShop(lab: TestLab, resources: AsyncDisposableStack): Promise<Shop> {
  await loadBaseImages((...words) => lab.ok(1, ...words));
  const checkout = await checkOut(`${lab.lab.dataDirectory}/shop`);
  const plugins = resources.use(await openPlugins("stable"));
  const entries = lab.hosts.map(({ address }) => `http://${address}`);
  let backups: Backups | undefined;
  const shop: Shop = {
    lab,
    checkout,
    visitor: new Visitor(resources.use(openClient(lan(lab))), entries),
    resources,
    manager: 1,
    async run(...words) {
      const variables = [
        `DOCKER_CONFIG=${plugins.path}`,
        `DOCKER_HOST=unix://${lab.host(shop.manager).socket}`,
        ...(backups?.storage.variables ?? []),
      ];
      return await command(["env", `--chdir=${checkout.directory}`, ...variables, ...words], { timeoutMs: 900_000 });
    },
    tryWeft: (...words) => shop.run(...weft, ...words),
    weft: (...words) => succeeds(`weft ${words.join(" ")}`, () => shop.tryWeft(...words)),
    async deploy(...options) {
      const output = await shop.weft("deploy", ...options);
      assert.equal(await shop.servedVersion(), checkout.version, output);
      return output;
    },
    async deployFails(message, ...options) {
      const before = await shop.servedVersion();
      const { code, output } = await shop.tryWeft("deploy", ...options);
      assert.match(output, message);
      assert.equal(code, 1, output);
      assert.equal(await shop.servedVersion(), before, output);
      return output;
    },
    async servedVersion() {
      const replies = await shop.visitor.get("/");
      return [...new Set(replies.map(({ version, status }) => version || `status ${status}`))].join(" and ");
    },
    async backups() {
      if (backups !== undefined) return backups;
      const storage = resources.use(await openLabStorage("rest", lab));
      backups = { storage, passwordFile: await enableBackups(lab, storage) };
      return backups;
    },
  };
  return shop;
}

// One deployment of a stack at a time. The lock is a config, because a swarm refuses a second one of the same name.
import { createHash } from "node:crypto";
import { EngineError } from "../../base/errors.ts";
import { getOwn } from "../../base/records.ts";
import { type DockerApi, orRefusal, type StoredFile, withFilters } from "../observe/docker-api.ts";
import { watchChanges } from "../observe/watch.ts";

const holderLabel = "weft.deploy.holder";
const renewalMs = 5000;
const expiryMs = 60_000;

interface LockRecord extends StoredFile {
  readonly Version: { readonly Index: number };
  readonly CreatedAt: string;
  readonly UpdatedAt: string;
}

interface LockOptions {
  readonly stack: string;
  /** Who deploys, for the messages of others. */
  readonly holder: string;
  readonly report: (line: string) => void;
  /** A client that still works after the deployment was interrupted. */
  readonly cleanUpApi: () => DockerApi;
}

/**
 * @returns a client that renews the lock before each change, so that a holder that was suspended changes nothing more.
 * @throws {EngineError} `conflict` if another deployment is under way.
 */
export async function lockStack(
  api: DockerApi,
  options: LockOptions,
  signal: AbortSignal,
): Promise<DockerApi & AsyncDisposable> {
  const id = await acquire(api, options, signal);
  const write = async () => {
    const lock = (await api.call<readonly LockRecord[]>("GET", withFilters("/configs", { id: [id] })))[0];
    if (lock === undefined) {
      throw new EngineError(
        "unavailable",
        `this deployment has lost its lock on ${options.stack}, probably to another one, and stops here`,
      );
    }
    await api.call("POST", `/configs/${id}/update?version=${lock.Version.Index}`, lock.Spec);
  };
  let renewal = Promise.resolve();
  const renew = () => {
    renewal = renewal.then(write, write);
    return renewal;
  };
  // The next change reports an error that lasts.
  const timer = setInterval(() => void renew().catch(() => {}), renewalMs);
  return {
    ...api,
    async call(method, path, body) {
      if (method !== "GET") await renew();
      return await api.call(method, path, body);
    },
    async [Symbol.asyncDispose]() {
      clearInterval(timer);
      // If the manager cannot be reached, the lock expires.
      await options
        .cleanUpApi()
        .call("DELETE", `/configs/${id}`)
        .catch(() => {});
    },
  };
}

/** It does not queue behind a holder that is alive, because then an older version could be deployed last. */
async function acquire(api: DockerApi, { stack, holder, report }: LockOptions, signal: AbortSignal): Promise<string> {
  const Name = `weft-deploy-lock-${createHash("sha256").update(stack).digest("hex").slice(0, 12)}`;
  const spec = { Name, Labels: { [holderLabel]: holder }, Data: btoa(stack) };
  using changes = await watchChanges(api, ["config"]);
  for (let first: LockRecord | undefined; ; ) {
    const created = await orRefusal(api.call<{ readonly ID: string }>("POST", "/configs/create", spec));
    if (!(created instanceof EngineError)) return created.ID;
    const [lock] = await api.call<readonly LockRecord[]>(
      "GET",
      withFilters("/configs", { name: [Name], label: [holderLabel] }),
    );
    if (lock === undefined)
      throw new EngineError("conflict", `cannot lock ${stack}: ${created.message}`, { cause: created });
    const owner = `${getOwn(lock.Spec.Labels, holderLabel)} has been deploying ${stack} since ${lock.CreatedAt}`;
    if (first !== undefined && first.Version.Index !== lock.Version.Index) {
      throw new EngineError("conflict", `${owner}; nothing was changed. Try again when that has ended`);
    }
    const { SystemTime } = await api.call<{ readonly SystemTime: string }>("GET", "/info");
    const leftMs = Date.parse(lock.UpdatedAt) + expiryMs - Date.parse(SystemTime);
    if (leftMs > 0 && first === undefined)
      report(`${owner}; if that was killed, its lock expires in ${Math.ceil(leftMs / 1000)} s`);
    first = lock;
    if (leftMs > 0) await changes.next(leftMs, signal);
    else await api.call("DELETE", `/configs/${lock.ID}`);
  }
}

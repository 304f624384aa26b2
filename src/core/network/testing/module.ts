import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type FakeKernel, openFakeKernel } from "../../kernel/mod.ts";
import type { SandboxRequest } from "../model/model.ts";
import type { NetworkModule } from "../wiring/open.ts";
import { openFakeNetworks } from "./fake.ts";
import { testRequest } from "./records.ts";

const signal = new AbortController().signal;

/** A module over a kernel in memory, for this module's tests. */
export async function withNetworks(
  body: (world: { module: NetworkModule; kernel: FakeKernel; request: Requests }) => Promise<void>,
  options: Parameters<typeof openFakeNetworks>[0] & { readonly kernel?: FakeKernel } = {},
): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "wn-networks-"));
  const kernel = options.kernel ?? openFakeKernel();
  const module = await openFakeNetworks({ ...options, kernel }, signal);
  try {
    await body({ module, kernel, request: requests(directory) });
  } finally {
    await module[Symbol.asyncDispose]();
    await rm(directory, { recursive: true });
  }
}

export type Requests = (name: string, network: string, change?: Partial<SandboxRequest>) => SandboxRequest;

export function requests(directory: string): Requests {
  return (name, network, change = {}) => {
    const id = Buffer.from(name.padEnd(32, "-")).toString("hex");
    return {
      sandboxId: id,
      containerId: id,
      containerName: name,
      hostname: name,
      domainname: "",
      mode: "private",
      endpoints: [testRequest(network)],
      dns: { servers: [], search: [], options: [] },
      extraHosts: [],
      linkedHosts: [],
      publish: [],
      sysctls: {},
      filesDirectory: join(directory, name),
      ...change,
    };
  };
}

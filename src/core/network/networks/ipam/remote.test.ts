import assert from "node:assert/strict";
import { test } from "node:test";
import { formatCidr, parseCidr, parseIp } from "../../../../lib/base/ip.ts";
import { silentLog } from "../../../../lib/base/log.ts";
import { RemoteIpam, type RemoteIpamDeps, releaseAddresses } from "./remote.ts";

const signal = new AbortController().signal;
const ipam = { driver: "p", options: {}, pools: [] };
const pools = ["10.1.0.0/24", "10.2.0.0/24"].map((text) => ({ id: text, subnet: parseCidr(text), auxiliary: {} }));

/** A plugin that gives what it is asked for, and a list of what it was asked. */
function openIpam(): { readonly remote: RemoteIpam; readonly asked: readonly string[] } {
  const requested: string[] = [];
  const call = async (_: string, method: string, body: Readonly<Record<string, unknown>>) => {
    if (method === "IpamDriver.GetCapabilities") return { RequiresRequestReplay: true };
    if (method !== "IpamDriver.RequestAddress") return {};
    requested.push(`${body["PoolID"]} ${body["Address"]}`);
    return { Address: `${body["Address"]}/24` };
  };
  const plugins = { activate: async () => {}, call };
  const outbox = { deliver: async () => {}, post: async () => {} };
  return { remote: new RemoteIpam({ plugins, outbox, log: silentLog } as unknown as RemoteIpamDeps), asked: requested };
}

test("an address is requested, reported and given back in its own subnet", async () => {
  const { remote, asked: requested } = openIpam();
  const wanted = { ipv4: parseIp("10.2.0.9"), ipv6: undefined, mac: () => assert.fail("not asked for") };
  const { ipv4 } = await remote.requestAddresses({ ipam, pools }, wanted, signal);
  assert.equal(ipv4 && formatCidr(ipv4), "10.2.0.9/24");
  await remote.replay({ ipam, pools }, [{ ipv4, ipv6: undefined }], signal);
  assert.deepEqual(requested, ["10.2.0.0/24 10.2.0.9", "10.2.0.0/24 10.2.0.9"]);
  const released = releaseAddresses({ ipam, pools }, { ipv4, ipv6: undefined });
  assert.deepEqual(
    released.map(({ body }) => body),
    [{ PoolID: "10.2.0.0/24", Address: "10.2.0.9" }],
  );
});

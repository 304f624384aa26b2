import assert from "node:assert/strict";
import { test } from "node:test";
import { create } from "@bufbuild/protobuf";
import { Secret } from "../../lib/base/secret.ts";
import { makeCertificate } from "../../lib/base/testing-certificate.ts";
import { needsProgram } from "../../lib/base/testing-programs.ts";
import { SecretSchema, ServiceSchema } from "../../lib/wire/gen/swarm_objects_pb.ts";
import type { HostModules } from "../../swarm/feature/mod.ts";
import { readCertificateEnds } from "./metrics.ts";

const dayMs = 86_400_000;

test(
  "the end of a host's certificate is that of the one that is served, also if its service names it",
  needsProgram("openssl"),
  async () => {
    const { key, cert } = makeCertificate({ names: ["DNS:own.example"], days: 10 });
    const data = new Map([
      ["1", cert],
      ["2", key],
      ["3", makeCertificate({ names: ["DNS:shop.example"], days: 50 }).pem],
      ["4", makeCertificate({ names: ["DNS:other.example"], days: 30 }).pem],
      ["5", makeCertificate({ names: ["DNS:other.example"], days: 90 }).pem],
    ]);
    const secrets = [...data.keys()].map((id) => {
      const labels: Readonly<Record<string, string>> = Number(id) > 2 ? { "weft.http.cert": "" } : {};
      return create(SecretSchema, { id, spec: { annotations: { name: `s${id}`, labels } } });
    });
    const attached = [{ secretId: "1" }, { secretId: "2" }];
    const runtime = { case: "container", value: { secrets: attached } } as const;
    const labels = { hosts: "shop.example", port: "80", ssl_cert: "s1", ssl_key: "s2" };
    const named = Object.fromEntries(Object.entries(labels).map(([name, value]) => [`com.docker.lb.${name}`, value]));
    const task = { networks: [{ target: "net" }], runtime };
    const services = [
      create(ServiceSchema, { id: "shop", spec: { annotations: { name: "shop", labels: named }, task } }),
    ];
    const list = (all: readonly unknown[] = []) => Promise.resolve(all);
    const control = {
      services: () => list(services),
      secrets: () => list(secrets),
      secretData: async (id: string) => new Secret(new TextEncoder().encode(data.get(id))),
    };
    const swarm = {
      info: () => ({ nodeId: "", controlAvailable: true }),
      control: () => control,
      networks: { list: () => [{ id: "net", spec: { name: "front", driver: "overlay" } }], predefined: () => [] },
    };
    for (const _ of ["first", "again"]) {
      const ends = await readCertificateEnds(swarm as unknown as HostModules["swarm"]);
      const days = [...ends].map(([host, endsMs]) => [host, Math.round((endsMs - Date.now()) / dayMs)]);
      assert.deepEqual(Object.fromEntries(days), { "own.example": 10, "shop.example": 10, "other.example": 90 });
    }
  },
);

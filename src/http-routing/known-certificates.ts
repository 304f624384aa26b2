import type { Secret } from "../wire/gen/swarm_objects_pb.ts";
import { asServed, type ProxyCertificate } from "./certificates.ts";
import { secretsOf } from "./labels/certificate.ts";
import type { RoutedService } from "./model.ts";
import { isCertificate } from "./node-messages.ts";
import { parseCertificateLabels } from "./orders/account.ts";
import { readStored } from "./orders/orders.ts";
import { routeTable } from "./table.ts";

/** A certificate without its key, as users may see it. */
export type KnownCertificate = Omit<ProxyCertificate, "pem"> & { readonly isOrdered: boolean };

/** The certificates that a swarm's proxies serve. A secret never changes, so each is read once. */
export class KnownCertificates {
  #read: ReadonlyMap<string, readonly KnownCertificate[]> = new Map();

  /**
   * The certificates for all services, and those that single services name. Of several for one host, the first is
   * served. Only for managers.
   */
  async refresh(
    control: { secrets(): Promise<readonly Secret[]>; secretData(id: string): Promise<{ reveal(): Uint8Array }> },
    services: readonly RoutedService[],
  ): Promise<readonly KnownCertificate[]> {
    const { named } = routeTable(services);
    const labelled = new Map((await control.secrets()).filter(isCertificate).map((secret) => [secret.id, secret]));
    const read = [...new Set([...labelled.keys(), ...named.keys()])].map(async (id) => {
      const known = this.#read.get(id);
      if (known !== undefined) return [id, known] as const;
      const parts = await Promise.all(secretsOf(id).map((part) => control.secretData(part)));
      const data = Buffer.from(parts.map((part) => new TextDecoder().decode(part.reveal())).join("\n"));
      const isOrdered = parseCertificateLabels(labelled.get(id)?.spec?.annotations?.labels)?.isOrdered === true;
      const stored = readStored({ id, data, isOrdered });
      return [id, stored.map(({ pem: _secret, ...rest }) => rest)] as const;
    });
    this.#read = new Map(await Promise.all(read));
    return asServed([...this.#read.values()].flat(), named);
  }
}

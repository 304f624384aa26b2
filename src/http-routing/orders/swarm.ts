import { EngineError, hasCode } from "../../base/errors.ts";
import type { Secret as SecretValue } from "../../base/secret.ts";
import type { Node, Secret, Service } from "../../wire/gen/swarm_objects_pb.ts";
import type { SecretSpec } from "../../wire/gen/swarm_specs_pb.ts";
import { NodeStatus_State } from "../../wire/gen/swarm_types_pb.ts";
import type { ProxySettings } from "../haproxy/settings.ts";
import { isCertificate } from "../node-messages.ts";
import { isProxyTask, settingsOfProxy } from "../proxy-service.ts";
import { readService } from "../service.ts";
import type { NetworkFacts } from "../serving.ts";
import { swarmFacts } from "../swarm-facts.ts";
import {
  accountOf,
  accountSecretName,
  authorities,
  choiceOf,
  failuresOf,
  isOrdered,
  isTrial,
  orderedCertificate,
  withFailure,
} from "./account.ts";
import { parseDnsCredentials } from "./dns-credentials.ts";
import type { OrdersSwarm } from "./orders.ts";

/** The part of a manager that orders need. */
export interface OrdersControl {
  services(): Promise<readonly Service[]>;
  secrets(): Promise<readonly Secret[]>;
  findSecret(term: string): Promise<Secret>;
  secretData(id: string): Promise<SecretValue<Uint8Array>>;
  createSecret(spec: SecretSpec): Promise<Secret>;
  updateSecret(id: string, version: bigint, spec: SecretSpec): Promise<void>;
  removeSecret(id: string): Promise<void>;
}

export interface OrdersSwarmDeps {
  /** @throws {EngineError} if this node is no manager. */
  readonly control: () => OrdersControl;
  readonly nodes: () => Promise<readonly Node[]>;
  readonly networkOf: () => Promise<(id: string) => NetworkFacts | undefined>;
  readonly onChange: OrdersSwarm["onChange"];
  readonly nowMs: () => number;
}

/** Keeps the account, the certificates and the failures as secrets of the swarm. */
export function ordersSwarm(deps: OrdersSwarmDeps): OrdersSwarm {
  const { control, nodes, networkOf, onChange, nowMs } = deps;
  const findAccount = async () => {
    try {
      return await control().findSecret(accountSecretName);
    } catch (error) {
      if (hasCode(error, "not-found")) return undefined;
      throw error;
    }
  };
  const recordFailure: OrdersSwarm["recordFailure"] = async (name, failure) => note(name, failure);
  const note = async (name: string, failure: Parameters<typeof withFailure>[2]) => {
    const account = await findAccount();
    if (account === undefined) return;
    await control().updateSecret(account.id, account.meta?.version?.index ?? 0n, withFailure(account, name, failure));
  };
  return {
    account: async () => {
      const secret = await findAccount();
      const choice = secret && choiceOf(secret);
      if (secret === undefined || choice === undefined) return undefined;
      const { dnsProvider: chosen } = choice;
      const dnsProvider = chosen && { ...chosen, credentials: () => readDnsCredentials(control(), chosen.secret) };
      return { ...accountOf(choice, (await control().secretData(secret.id)).reveal()), dnsProvider };
    },
    services: async () => {
      const services = await control().services();
      const proxies = proxiesOf(services);
      if (proxies.length === 0) return [];
      const secrets = await control().secrets();
      const facts = swarmFacts(
        await networkOf(),
        () => secrets,
        () => services,
      );
      return services.flatMap((service) => readService(service, facts, proxies)?.service ?? []);
    },
    nodes: async () => {
      const sets = proxiesOf(await control().services()).map(({ httpPort }) => httpPort);
      // Authorities ask port 80. If no proxy has this port, something in front must lead there.
      const port = sets.includes(80) ? 80 : sets[0];
      const up = (await nodes()).filter(({ status }) => status?.state === NodeStatus_State.READY);
      return port === undefined ? [] : up.flatMap(({ status }) => (status?.addr ? { address: status.addr, port } : []));
    },
    certificates: async () => {
      const secrets = (await control().secrets()).filter(isCertificate);
      return await Promise.all(
        secrets.map(async (secret) => ({
          id: secret.id,
          data: (await control().secretData(secret.id)).reveal(),
          isOrdered: isOrdered(secret),
          isTrial: isTrial(secret),
        })),
      );
    },
    failures: async () => {
      const account = await findAccount();
      return account === undefined ? new Map() : failuresOf(account);
    },
    store: async (names, pem, earlier) => {
      const account = await findAccount();
      const isFromStaging = account !== undefined && choiceOf(account)?.directoryUrl === authorities.staging;
      await control().createSecret(
        orderedCertificate({ name: names[0] ?? "", pem, nowMs: nowMs(), isTrial: isFromStaging }),
      );
      for (const id of earlier) await control().removeSecret(id);
      for (const name of names) await note(name, undefined);
    },
    recordFailure,
    forget: async (name, certificates) => {
      for (const id of certificates) await control().removeSecret(id);
      await note(name, undefined);
    },
    onChange,
  };
}

/** @throws {EngineError} if the secret is missing or invalid. */
export async function readDnsCredentials(
  control: Pick<OrdersControl, "secrets" | "secretData">,
  name: string,
): Promise<ReadonlyMap<string, string>> {
  const secret = (await control.secrets()).find(({ spec }) => spec?.annotations?.name === name);
  if (secret === undefined) {
    const remedy = `docker secret create ${name} FILE`;
    throw new EngineError("not-found", `the secret ${name} with the DNS credentials does not exist: ${remedy}`);
  }
  return parseDnsCredentials(name, (await control.secretData(secret.id)).reveal());
}

/** The settings of all sets of proxies. */
function proxiesOf(services: readonly Service[]): readonly ProxySettings[] {
  return services.flatMap(({ spec }) =>
    spec?.task !== undefined && isProxyTask({ spec: spec.task }) ? settingsOfProxy({ spec: spec.task }) : [],
  );
}

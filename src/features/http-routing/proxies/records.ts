import { indexOf, nameOfService, type RecordKind, type View } from "../../../swarm/shared/mod.ts";
import { covers } from "../certificates.ts";
import { readKnownCertificates } from "../known-certificates.ts";
import { accountSecretName, parseAccountLabels, parseCertificateLabels } from "../orders/account.ts";
import { factsOf, routingIn } from "../protection/routing.ts";
import { namesSecrets } from "../service.ts";

function hasProxies(view: View): boolean {
  return factsOf(routingIn(view)).proxySets().length > 0;
}

const servicesBySecretName = indexOf("service", (service) =>
  namesSecrets(service) ? Object.values(service.spec?.annotations?.labels ?? {}) : [],
);

/** The account at the certificate authority. It needs the certificates that it has ordered, and the DNS credentials. */
export const accountKind: RecordKind<ReturnType<typeof parseAccountLabels>> = {
  type: "secret",
  parse: ({ name, labels }) => (name === accountSecretName ? parseAccountLabels(labels) : undefined),
  async useOf({ type, id, name, labels }, [account], control) {
    if (type !== "secret" || account === undefined || !hasProxies(control.view())) return undefined;
    const by = "automatic certificates";
    if (name === account.choice?.dnsProvider?.secret) return { by };
    const isOwn = id === account.id || parseCertificateLabels(labels)?.isOrdered;
    return isOwn ? { by, remedy: "first run weft http enable --ca none" } : undefined;
  },
};

/** A certificate is in use while a service names it, and until each of its names has a valid one that lasts as long. */
export const certificateKind: RecordKind<{ readonly isOrdered: boolean; readonly isTrial: boolean }> = {
  type: "secret",
  parse: ({ labels }) => parseCertificateLabels(labels),
  async useOf({ type, id, name }, certificates, control) {
    if (type !== "secret" || !hasProxies(control.view())) return undefined;
    const [user] = control.view().find(servicesBySecretName, name, 1);
    if (user !== undefined) return { by: `the HTTP routes of ${nameOfService(user)}` };
    if (!certificates.some((one) => one.id === id)) return undefined;
    const { known } = await readKnownCertificates(control, []);
    const { names = [], endsMs = 0 } = known.find((one) => one.id === id) ?? {};
    const staging = new Set(certificates.flatMap((one) => (one.isTrial ? one.id : [])));
    const successors = known.filter(
      (one) => one.id !== id && one.endsMs >= endsMs && !one.isWeak && !staging.has(one.id),
    );
    const uses = names.map((host) => ({
      by: `HTTPS for ${host}`,
      untilMs: Math.min(...successors.filter((other) => covers(other, host)).map(({ beginsMs }) => beginsMs)),
    }));
    const lastMs = Math.max(...uses.map(({ untilMs }) => untilMs));
    return uses.find(({ untilMs }) => untilMs === lastMs);
  },
};

/** Marks the config with Traefik's settings for a set of proxies that is disabled. Its value is the set's service. */
export const savedRulesLabel = "weft.http.rules-of";

const savedRulesKind: RecordKind<object> = {
  type: "config",
  parse: ({ labels }) => (labels[savedRulesLabel] === undefined ? undefined : {}),
  useOf: async ({ id }, saved) => (saved.some((one) => one.id === id) ? { by: "disabled HTTP proxies" } : undefined),
};

export const httpKinds = [accountKind, certificateKind, savedRulesKind];

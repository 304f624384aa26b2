import type { IgnoredSetting } from "../../../core/network/mod.ts";
import { type Cause, cause, type HostCheck } from "./check.ts";
import type { HostReadings } from "./readings.ts";

const maxListed = 3;

/** Reports the settings of networks and endpoints that have no effect. Leftovers are only listed, because they do no harm. */
export const networkSettingsCheck: HostCheck = {
  name: "network options",
  seen: describeLeftovers,
  find: ([, { networks, ignoredEndpointSettings = [] }]) => [
    ...networks.flatMap(({ name, optionWarnings }) => [
      ...causeOf(textsOf(optionWarnings, "mistake"), {
        what: `network ${name} has a setting without effect`,
        remedy: "settings cannot be changed: remove the network, and create it again as in docs/network-options.md",
      }),
      ...causeOf(textsOf(optionWarnings, "pending"), {
        what: `this host cannot reach its containers on network ${name}`,
        remedy:
          "see docs/macvlan.md#connect-the-host; if the host only waits for its interface or address, weftd continues by itself",
      }),
    ]),
    ...ignoredEndpointSettings.flatMap(({ container, network, warnings }) =>
      causeOf(textsOf(warnings, "mistake"), {
        what: `container ${container} has a setting without effect on network ${network}`,
        remedy:
          "correct it in the container's service or Compose file, or disconnect the container and connect it again",
      }),
    ),
  ],
};

function describeLeftovers({ networks, ignoredEndpointSettings = [] }: HostReadings): string {
  const owners = [
    ...networks.map(({ name, optionWarnings }) => ({ name, warnings: optionWarnings })),
    ...ignoredEndpointSettings.map(({ container, warnings }) => ({ name: container, warnings })),
  ];
  const leftovers = owners.flatMap(({ name, warnings }) =>
    textsOf(warnings, "leftover").map((text) => `${name}: ${text}`),
  );
  return [`${leftovers.length} that do not fit their network`, ...leftovers.slice(0, maxListed)].join("; ");
}

function textsOf(warnings: readonly IgnoredSetting[], kind: IgnoredSetting["kind"]): readonly string[] {
  return warnings.filter((one) => one.kind === kind).map(({ text }) => text);
}

function causeOf(evidence: readonly string[], texts: Pick<Cause, "what" | "remedy">): readonly Cause[] {
  return evidence.length === 0 ? [] : [cause("WEFT335", "warning", { ...texts, evidence })];
}

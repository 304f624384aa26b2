// Commands that both engines refuse, with different statuses. Our reason must be true.
import { sharesSubnet } from "../probes.ts";
import { hasSandbox, networkOf, rivalsForPorts } from "../scene.ts";
import { type Circumstances, containersOf, type Difference, type Rule } from "./rule.ts";

export const statusRules: readonly Rule[] = [
  {
    why: "we refuse an invalid request with a status from 400 to 409",
    key: /^status$/,
    ours: /^40\d/,
    theirs: /^500/,
    when: hasTrueReason,
  },
  {
    why: "a command can fail for several reasons, and the engines find different ones first",
    key: /^status$/,
    when: (difference, circumstances) => !hasSameReason(difference) && hasTrueReason(difference, circumstances),
  },
];

function reasonOf({ ours = "" }: Difference): string {
  return ours.replace(/^\d+ /, "");
}

function hasSameReason(difference: Difference): boolean {
  return difference.theirs?.includes(reasonOf(difference)) === true;
}

/** Whether dockerd gives our reason too, or the scene confirms it. */
function hasTrueReason(difference: Difference, { steps, ours: { scene } }: Circumstances): boolean {
  if (hasSameReason(difference)) return true;

  const reason = reasonOf(difference);
  const line = steps.at(-1)?.line ?? "";
  const containers = scene.containers.filter(({ name }) => containersOf(difference, steps).includes(name));
  const host = containers[0]?.host ?? (line.startsWith("host2") ? 2 : 1);
  const term = /network (\w+) not/.exec(reason)?.[1] ?? "";
  const network = networkOf(scene, term, host) ?? scene.networks.find(({ Id }) => Id === term);
  if (/network \w+ not found/.test(reason)) return network === undefined;
  if (/is not connected to/.test(reason)) return containers.some((one) => !one.networks.has(reason.replace(/.* /, "")));
  if (/not manually attachable/.test(reason)) return network?.Attachable === false;
  if (/cannot connect container to host network/.test(reason)) return / host /.test(line);
  if (/private \(none\) mode/.test(reason))
    return / none /.test(line) || containers.some((one) => one.networks.has("none"));
  if (/port is already allocated/.test(reason)) {
    return containers.some(({ name }) => rivalsForPorts(scene, name).some(hasSandbox));
  }
  if (/conflicts with existing route/.test(reason)) {
    const joined = containers.flatMap((one) => [...one.networks.keys()]);
    return scene.networks.some((one) => joined.includes(one.Name) && sharesSubnet(scene, one));
  }
  if (/Cannot link to|not attached to default bridge/.test(reason)) {
    return containers.some(({ HostConfig }) => Boolean(HostConfig.Links?.length));
  }
  return /Address already in use/.test(reason) && steps.some((step) => step.line.includes("--ip"));
}

import { assertNever } from "../base/errors.ts";
import type { Step } from "./model.ts";

/** A row of the plan: what changes, and how. Pure. */
export function describeStep(step: Step): readonly [string, string] {
  const { name, package: file } = step.host;
  switch (step.kind) {
    case "upgrade":
      return [name, `upgrade from ${step.from} with ${file.name}`];
    case "rotate-logs":
      return [name, "set log rotation"];
    case "install":
      return [name, `install ${file.name}`];
    case "grant-access":
      return [name, `add ${step.user} to the group docker`];
    case "check-ports":
      return ["swarm", "check the ports between the hosts"];
    case "init":
      return [name, `create the swarm ${describeAddress(step)}`];
    case "enable-tunnels":
      return ["swarm", "enable WireGuard tunnels, because the addresses are public"];
    case "promote":
      return [name, "promote to a manager"];
    case "join":
      return [name, `join as a ${step.role} ${describeAddress(step)}`];
    case "enable-http":
      return ["swarm", "enable HTTP routing, and accept the certificate authority's terms"];
    default:
      return assertNever(step);
  }
}

function describeAddress({ host, address }: Extract<Step, { kind: "init" | "join" }>): string {
  if (address === undefined) return "from behind NAT";
  return `at ${address} (${host.addresses.find((one) => one.address === address)?.link ?? "not on this host: NAT must lead to it"})`;
}

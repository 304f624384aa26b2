// The words of `weft http status`.
import { shell } from "../../lib/base/foreign-text.ts";
import { describeFailedRequests, describeMissingNodes, failsOften, routeConditionOf } from "../../lib/problems/mod.ts";
import type { HttpStatus } from "../../server/api/mod.ts";
import type { RecordState } from "./state.ts";

export function routeStateOf(
  route: HttpStatus["routes"][number],
  { isEnabled }: Pick<HttpStatus, "isEnabled">,
): RecordState {
  const { fault, faultCode, leadsTo, checkedBy, serviceFault, lastMinute } = route;
  if (faultCode === "excluded") return { tone: "off", text: fault };
  if (fault !== "") {
    const isDown = (routeConditionOf(route)?.state ?? "failing") === "failing";
    return { tone: isDown ? "trouble" : "warning", text: fault };
  }
  if (!isEnabled) return { tone: "warning", text: "HTTP routing is not enabled" };
  if (leadsTo !== "") return { tone: "good", text: `leads to ${leadsTo}` };
  if (serviceFault !== undefined) return { tone: "warning", text: `served, but the service fails (${serviceFault})` };
  if (lastMinute !== undefined && failsOften(lastMinute)) return { tone: "warning", text: "served, but requests fail" };
  return checkedBy === 0
    ? { tone: "busy", text: "served (no proxy has confirmed it)" }
    : { tone: "good", text: "served" };
}

/** The lines below the table. Each says that something is not served as it may be expected. */
export function routingRemarks(status: HttpStatus): readonly string[] {
  const { isEnabled, routes, nodes, unusableCertificates = [], closedRoutes = [], closedPorts = [] } = status;
  if (!isEnabled) return [];
  const missing = nodes
    .filter(({ isServing }) => !isServing)
    .map(({ name, fault: problem }) => `${name}: no proxy runs, ${problem || "see docker service ps weft-http"}`);
  const unusable = unusableCertificates.map(
    ({ secrets, reason }) => `The certificate in secret ${secrets.join(" and ")} cannot be used: ${reason}`,
  );
  const closed = closedRoutes.map(
    ({ route, service, taker, labels }) =>
      `${route} answers 503 until ${service} serves it again. To give it to ${taker}, set ${labels.join(" and ")} there`,
  );
  const withoutHttps = routes
    .filter(({ needsHttps }) => needsHttps)
    .map(
      ({ route }) =>
        `${route} answers 403 to plain HTTP, because it has a password and no certificate yet. To ask for it unencrypted, set weft.http.plain=true`,
    );
  const errors = routes.flatMap(({ route, service, fault, lastMinute }) => {
    if (fault !== "" || lastMinute === undefined || lastMinute.failed === 0) return [];
    const showLog = shell`docker service logs --tail 50 ${service}`;
    return `${route}: ${describeFailedRequests(lastMinute)}. See why with: ${showLog}`;
  });
  const unchecked = describeMissingNodes(status.missingNodes ?? []);
  return [
    ...errors,
    ...missing,
    ...closedPortLines(closedPorts),
    ...unusable,
    ...closed,
    ...withoutHttps,
    ...unchecked,
  ];
}

export function closedPortLines(ports: NonNullable<HttpStatus["closedPorts"]>): readonly string[] {
  return ports.map(({ node, port, reason }) => `Port ${port} of ${node} does not lead to the proxies: ${reason}`);
}

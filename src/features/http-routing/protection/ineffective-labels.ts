// Labels that look as if they protected a route, and do not.
import { nearestName } from "../../../lib/base/nearest-name.ts";
import { SharedNames } from "../labels/traefik-names.ts";
import { hasSignIn } from "../labels/weft-middlewares.ts";
import { hasDockerLabels } from "../serving.ts";
import { requestedGuards } from "./guards.ts";

type Labels = Readonly<Record<string, string>>;

/** The value must fit too, because a label such as `weft.users=5` may be the user's own. */
const signIns = [
  { meant: "weft.http.users", short: "weft.users", value: /^[^:]+:(\$|\{SHA\})/ },
  { meant: "weft.http.auth", short: "weft.auth", value: /^\s*https?:\/\//i },
];

/** One message for each misspelt label for a password or a sign-in. */
export function misspeltSignIns(labels: Labels): readonly string[] {
  return signIns.flatMap(({ meant, short, value }) => {
    if (Object.hasOwn(labels, meant)) return [];
    return Object.entries(labels)
      .filter(
        ([label, text]) =>
          value.test(text) && (label.toLowerCase() === short || nearestName(label, [meant]) !== undefined),
      )
      .map(([label]) => `label ${label} does not protect the service: did you mean ${meant}?`);
  });
}

/** One message for each protected router of Traefik that Docker's labels replace by an unprotected route. */
export function ignoredRouters(labels: Labels): readonly string[] {
  if (!hasDockerLabels(labels) || hasSignIn(labels)) return [];
  const names = new SharedNames(() => [labels]);
  return names
    .routersOf(labels, "http")
    .filter((router) => requestedGuards({}, { ...router, names }).length > 0)
    .map(
      ({ name }) =>
        `the Traefik router ${name} does not protect the service, because Docker's routing labels replace Traefik's: remove one kind, or set weft.http.users or weft.http.auth`,
    );
}

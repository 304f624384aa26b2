import { hostPaths, isService } from "../host/mod.ts";
import { isMovable, movedRoot } from "./docker-root.ts";
import { inheritedEnvironment, readDropIns } from "./environment.ts";
import type { Facts } from "./host.ts";
import type { Finding } from "./parts.ts";
import { dockerService } from "./service.ts";

/** Reports what becomes of the way in which Docker is installed on this host. */
export async function checkInstallation(facts: Facts): Promise<readonly Finding[]> {
  return [...(await serviceSettings(facts)), ...dataRootFindings(facts)];
}

/** Reports dockerd's environment, its drop-ins, and the systemd services that need it. */
async function serviceSettings({ dockerd }: Facts): Promise<readonly Finding[]> {
  const found: Finding[] = [];
  const names = dockerd.pid === undefined ? [] : Object.keys(await inheritedEnvironment(dockerd.pid));
  if (names.length > 0) {
    found.push({ kind: "comes", about: "environment", text: `${names.join(", ")}, in ${hostPaths.environmentFile}` });
  }
  if (dockerd.pid === undefined) {
    const text = `dockerd does not run, so its flags and variables are not known: put proxies and credentials into ${hostPaths.environmentFile}`;
    found.push({ kind: "differs", about: "environment", text });
  }
  const units = (await dockerService(dockerd).dependents()).join(", ");
  if (units !== "" && isService()) {
    found.push({
      kind: "comes",
      about: "units",
      text: `${units}: not stopped with Docker, and served by Weft afterwards`,
    });
  } else if (units !== "") {
    const text = `${units} cannot start at the next boot if they require docker.service, which will be masked: install Weft's Debian package, which provides that unit`;
    found.push({ kind: "stays", about: "units", text });
  }
  const dropIns = isService() ? (await readDropIns()).join("\n") : "";
  if (/^\s*ExecStart\s*=/m.test(dropIns)) {
    const text =
      "ExecStart in a drop-in of docker.service will be ignored: its flags come, and later ones go into /etc/default/weft";
    found.push({ kind: "differs", about: "drop-ins", text });
  }
  for (const [line] of dropIns.matchAll(/^\s*Exec(?!Start\s*=)\w+\s*=.+/gm)) {
    found.push({
      kind: "differs",
      about: "drop-ins",
      text: `${line.trim()} will run for weftd, and must succeed there`,
    });
  }
  return found;
}

function dataRootFindings({ docker }: Facts): readonly Finding[] {
  const text = isMovable(docker.root)
    ? `${docker.root} is renamed to ${movedRoot}, where removing Docker cannot delete it, and becomes a link to ${hostPaths.dataRoot}`
    : `Weft will use the files in ${docker.root}: you can remove Docker's packages, but do not delete that directory`;
  return [{ kind: "differs", about: "data", text }];
}

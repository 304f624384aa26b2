import { hostPaths } from "../host/socket/mod.ts";
import { allNeeding } from "./command.ts";
import { endpointOf } from "./endpoint.ts";
import { formatStoppedRoutes } from "./http.ts";
import { printLine } from "./output.ts";
import { leaveOwnContext } from "./own-context.ts";
import { callWeft } from "./weft-api.ts";

/**
 * The exit status of `weft status`. It is the same as that of `systemctl status`: scripts expect 3 if weftd is stopped.
 */
const exitOfStatus = { answers: 0, silent: 1, stopped: 3 } as const;

/** The module loads kernel code, which help texts and the other commands must do without. */
const loadHost = () => import("../host/mod.ts");

/** The commands for the weftd on this host itself. */
export const hostCommands = allNeeding("host", [
  {
    name: "up",
    aliases: ["host up"],
    summary: 'Start weftd in the background and create the docker context "weft"',
    handsOn: "weftd: 'weftd --help' lists them",
    example: "weft up --live-restore",
    run: async ({ words }, signal) => {
      const { hostUp } = await loadHost();
      await hostUp(words, printLine, signal);
      await leaveOwnContext();
      return 0;
    },
  },
  {
    name: "host enable",
    summary: "Start weftd at each boot, but not now",
    details: "The package does this in a chroot, and where policy-rc.d forbids the start.",
    example: "weft host enable",
    run: async () => {
      const { hostEnable } = await loadHost();
      await hostEnable(printLine);
      return 0;
    },
  },
  {
    name: "host mount",
    summary: "Mount the files that are on another disk in the data root",
    details:
      "These are files that a migration or an earlier release could not move. weftd does this when it starts, and a unit at each boot.",
    example: "weft host mount",
    run: async () => {
      const { hostMount } = await loadHost();
      await hostMount();
      return 0;
    },
  },
  {
    name: "host unmount",
    summary: "Undo 'weft host mount' until weftd starts again",
    details:
      "Links take the place of the mounts, so containers keep working, but a backup of the data root lacks those files.",
    example: "weft host unmount",
    run: async () => {
      const { hostUnmount } = await loadHost();
      hostUnmount();
      return 0;
    },
  },
  {
    name: "status",
    aliases: ["host status"],
    summary: "Show whether weftd is running, and the paths of its socket and log",
    details: "The exit status is 0 if weftd responds, 1 if it is running but unresponsive, and 3 if it is stopped.",
    example: "weft status",
    run: async () => {
      const { hostStatus } = await loadHost();
      const status = await hostStatus(printLine);
      if (status === "stopped") printLine(`weftd is not running on this host; ${adviceWithoutDaemon()}`);
      return exitOfStatus[status];
    },
  },
  {
    name: "restart",
    aliases: ["host restart"],
    summary: "Restart weftd; containers keep running",
    details: "It names each flag and key of daemon.json that has no effect afterwards.",
    options: {
      "confirm-settings": { about: "also apply the settings for dockerd that an upgrade or a take-over has held back" },
    },
    example: "weft restart",
    run: async ({ has }, signal) => {
      const { confirmSettings, hostRestart } = await loadHost();
      if (has("confirm-settings")) confirmSettings();
      await hostRestart(printLine, signal);
      // An upgrade ends with this command, and so repairs root's context.
      await leaveOwnContext();
      process.stdout.write(await stoppedRoutes());
      return 0;
    },
  },
  {
    name: "down",
    aliases: ["host down"],
    summary: "Stop weftd and its containers; keep images, volumes and networks",
    details:
      "Tasks that can run on other nodes move there first. With live-restore, containers and tasks keep running.",
    options: {
      all: { about: "stop containers even with live-restore, and remove Weft's interfaces and firewall rules" },
      "back-to-docker": {
        about: "like --all, and return Docker's socket, units and data to it; removing the package does this",
      },
    },
    example: "weft down --all",
    run: async (given, signal) => {
      const { hostDown } = await loadHost();
      if (given.has("back-to-docker")) await release(signal);
      else await hostDown({ everything: given.has("all") }, printLine, signal);
      return 0;
    },
  },
]);

/** A user whose commands go to a lab or a server needs no weftd here. */
function adviceWithoutDaemon(): string {
  const { name } = endpointOf(process.env);
  const isLocal = [hostPaths.socket, "/run/docker.sock", "/var/run/docker.sock"].includes(name);
  return isLocal ? "start it with 'weft up'" : `your commands go to ${name}, which 'weft doctor' checks`;
}

/** Leaves the host to Docker. After a take-over that is not finished, this is the way back. */
async function release(signal: AbortSignal): Promise<void> {
  const { disableService, hasUnits, hostDown, isChroot, leaveData, releaseDockerNames } = await loadHost();
  if (isChroot() && hasUnits()) {
    await disableService();
  } else {
    const { canGoBack, goBack } = await import("../take-over/mod.ts");
    if (canGoBack()) {
      await goBack({ leave: true }, printLine, signal);
    } else {
      // Its message would name the data root, which may be renamed below.
      await hostDown({ everything: true }, () => {}, signal);
      printLine("weftd has stopped");
    }
  }
  if (!hasUnits()) return;

  await releaseDockerNames();
  await leaveData();
}

/** An upgrade ends with `weft restart`, so that names the routes which the new release does not serve. */
async function stoppedRoutes(): Promise<string> {
  try {
    const environment = { DOCKER_HOST: `unix://${hostPaths.socket}` };
    return formatStoppedRoutes(await callWeft("GET /weft/http", { query: {}, environment }, AbortSignal.timeout(5000)));
  } catch {
    // Only managers know the routes.
    return "";
  }
}

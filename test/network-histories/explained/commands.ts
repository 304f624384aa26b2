// Commands that only one engine refuses.
import type { View } from "../look.ts";
import { sharesSubnet } from "../probes.ts";
import { type Container, hasSandbox, networkOf, rivalsForPorts, type Scene } from "../scene.ts";
import {
  bridgeOption,
  containersOf,
  defaultNetworkOf,
  driverOfDefaultRoute,
  leadsOutByBridge,
  type Rule,
} from "./rule.ts";

export const commandRules: readonly Rule[] = [
  {
    why: "dockerd ignores a port at an IPv4 address of the host if the container has only IPv6. We find it in use",
    key: /^result$/,
    ours: /Bind for (127|10)\.\S+ failed/,
    theirs: /^accepted/,
    when: (difference, { steps, theirs }) =>
      containersOf(difference, steps).some((name) => !leadsOutByBridge(theirs, name, 4)),
    remedy: "remove the container",
  },
  {
    why: "dockerd refuses a bridge and an overlay with the same subnet on one host. We refuse only a container on both",
    key: /^result$/,
    ours: /^accepted/,
    theirs: /Pool overlaps with other one/,
    when: (_, { ours }) => ours.scene.networks.some((one) => one.Driver === "overlay" && sharesSubnet(ours.scene, one)),
    remedy: "end the history",
  },
  {
    why: "dockerd's attachment to an overlay times out on a drained node, beside such a bridge, and while its gossip stalls",
    key: /^result$/,
    ours: /^accepted/,
    theirs: /attaching to network failed.*context deadline exceeded/,
    // It also does for an address that is in use, which we must refuse.
    when: (_, { ours }) => !hasAnAddressTwice(ours.scene),
    remedy: "end the history",
  },
  {
    why: "dockerd does not find an overlay that exists, when its host's last task has just gone, or after a failed connect",
    key: /^result$/,
    ours: /^accepted/,
    theirs: /^404 .*network \w+ not found/,
    when: ({ theirs = "" }, { theirs: { scene } }) => {
      const [, term = ""] = /network (\w+) not found/.exec(theirs) ?? [];
      return scene.networks.some(({ Id, Name, Scope }) => Scope === "swarm" && [Id, Name].includes(term));
    },
    remedy: "end the history",
  },
  {
    why: "at a start, dockerd binds ports for each network in turn, also those that the last one does not need",
    key: /^result$/,
    step: /: (run|start|restart) /,
    ours: /^accepted/,
    theirs: /port is already allocated/,
    when: (difference, { steps, ours }) =>
      ours.scene.containers.some(
        ({ name, networks }) =>
          containersOf(difference, steps).includes(name) && networks.size > 1 && needsFewerPorts(ours, name),
      ),
    remedy: "end the history",
  },
  {
    why: "dockerd needs a container's first overlay for each further network, also if it has left it or is yet to join it",
    key: /^result$/,
    ours: /^accepted/,
    theirs: /could not find a network matching network mode/,
    when: (difference, { steps, ours }) => {
      const mode = /network mode (\w+)/.exec(difference.theirs ?? "")?.[1] ?? "";
      const names = containersOf(difference, steps);
      const isOverlay = ours.scene.networks.some(({ Name, Scope }) => Name === mode && Scope === "swarm");
      const isAffected = ({ networks }: Container) => !networks.has(mode) || (isOverlay && networks.size > 1);
      return ours.scene.containers.some((one) => names.includes(one.name) && isAffected(one));
    },
    remedy: "remove the container",
  },
  {
    why: "dockerd leaves half an endpoint if a linked container is not on the default bridge. We connect, and the link waits",
    key: /^result$/,
    step: /network connect/,
    ours: /^accepted/,
    theirs: /Cannot link to/,
    remedy: "end the history",
  },
  {
    why: "dockerd stores an unknown network for a stopped container, which then fails to start. We refuse it",
    key: /^result$/,
    step: /network connect/,
    ours: /^404 network \w+ not found/,
    theirs: /^accepted/,
    remedy: "remove the container",
  },
  {
    why: "dockerd's worker also stores an overlay unchecked, even for a stopped container on `none`. We refuse it",
    key: /^result$/,
    step: /host2: network connect/,
    ours: /^400 .* private \(none\) mode/,
    theirs: /^accepted/,
    when: (difference, { steps, theirs: { scene } }) =>
      scene.containers.some(
        ({ name, State, networks }) =>
          containersOf(difference, steps).includes(name) && State.Pid === 0 && networks.has("none"),
      ),
    remedy: "remove the container",
  },
  {
    why: "dockerd keeps the attachment of a connect or start that has failed, and then cannot remove the overlay",
    key: /^result$/,
    step: /network rm/,
    ours: /^accepted/,
    theirs: /is in use by task/,
    when: (_, { steps, theirs }) => {
      const network = steps.at(-1)?.line.split(" ").at(-1) ?? "";
      return !theirs.scene.containers.some((one) => one.State.Pid > 0 && one.networks.has(network));
    },
    remedy: "end the history",
  },
  {
    why: "dockerd cannot start a container whose network was removed and created again. We find it by its name",
    key: /^result$/,
    step: /: (start|restart) /,
    ours: /^accepted/,
    when: ({ theirs = "" }, { theirs: { scene } }) =>
      scene.containers.some(({ host, networks }) =>
        networks.entries().some(([name, { NetworkID }]) => {
          const present = networkOf(scene, name, host);
          return theirs.endsWith(`network ${NetworkID} not found`) && present !== undefined && present.Id !== NetworkID;
        }),
      ),
    remedy: "remove the container",
  },
  {
    why: "dockerd cannot move a container's ports once the container that it links to has left the default bridge",
    key: /^result$/,
    step: /network (dis)?connect/,
    ours: /^accepted/,
    theirs: /external connectivity .* invalid endpoint id/,
    when: (difference, { steps, theirs }) =>
      theirs.scene.containers.some(
        ({ name, HostConfig }) => containersOf(difference, steps).includes(name) && Boolean(HostConfig.Links?.length),
      ),
    remedy: "end the history",
  },
  {
    why: "we refuse a disconnect after which a container's port is another's. dockerd leaves it without any ports",
    key: /^result$/,
    step: /network disconnect/,
    ours: /port is already allocated/,
    theirs: /^accepted/,
    when: (difference, { steps, theirs }) =>
      containersOf(difference, steps).some(
        (name) => theirs.facts.get(`ports ${name}`) === "" && rivalsForPorts(theirs.scene, name).some(hasSandbox),
      ),
    remedy: "remove the container",
  },
  {
    why: "dockerd cannot start a container that has a link to one that was removed. We start it without the link",
    key: /^result$/,
    ours: /^accepted/,
    theirs: /Cannot link to a non running container/,
    when: ({ theirs = "" }, { theirs: { scene } }) =>
      !scene.containers.some(({ name, State }) => State.Pid === 0 && theirs.includes(`: /${name} AS `)),
    remedy: "remove the container",
  },
];

function hasAnAddressTwice({ networks }: Scene): boolean {
  const addresses = networks
    .filter(({ Driver }) => Driver === "overlay")
    .flatMap(({ Name, Containers }) => Object.values(Containers ?? {}).map((one) => `${one.IPv4Address} on ${Name}`));
  return new Set(addresses).size < addresses.length;
}

/** Whether a default route is on a macvlan, or on a bridge that is routed or keeps its ports on loopback. */
function needsFewerPorts(view: View, container: string): boolean {
  return ([4, 6] as const).some((family) => {
    const network = defaultNetworkOf(view.facts.get(`routes ${container} IPv${family}`));
    return (
      driverOfDefaultRoute(view, container, family) === "macvlan" ||
      bridgeOption(view, network, `gateway_mode_ipv${family}`) === "routed" ||
      bridgeOption(view, network, "host_binding_ipv4") === "127.0.0.1"
    );
  });
}

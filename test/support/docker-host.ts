// A host of Docker to take over: containers of many kinds, and the comparison of what `inspect` says about them.
import { type WholeHost, waits } from "./whole-host.ts";

/** A script that makes two images and ten containers, of which seven run. Its argument is the toolbox's archive. */
export const tenContainers = `set -e
  docker import --change 'CMD ["sh", "-c", "${waits}"]' "$1" toolbox:latest
  printf 'FROM toolbox\\nRUN echo built > /built && ln -s /etc /link\\nENV A=b\\nEXPOSE 81\\nVOLUME /keep\\n' |
    DOCKER_BUILDKIT=0 docker build -q -t app:1 -
  docker tag app:1 registry.example/app:2
  docker network create --subnet 172.30.0.0/24 --gateway 172.30.0.1 --label a=b one
  docker network create two
  docker volume create --label x=y named
  docker run -d --name web --restart unless-stopped --network one --ip 172.30.0.9 -p 8080:80 -v named:/data toolbox \\
    sh -c 'trap exit TERM; mkdir -p /www; echo hello | tee /www/index.html; httpd -f -p 80 -h /www & wait'
  docker network connect --alias second two web
  docker run -d --name anonymous -v /files toolbox sh -c 'echo here > /files/one; ${waits}'
  docker run -d --name linked --link "$(docker ps -qf name=anonymous | cut -c1-8):db" toolbox
  docker run -d --name joined --network container:web app:1
  docker run -d --name on-host --network host --pid host --uts host --log-driver gelf --log-opt gelf-address=udp://127.0.0.1:12201 app:1
  docker run -d --name client --restart always -v /var/run/docker.sock:/var/run/docker.sock app:1
  docker run -d --name limited --network two -p 9000-9001:9000-9001 -p 127.0.0.1:53:53/udp --memory 64m --cap-add NET_ADMIN \\
    --tmpfs /scratch --log-opt max-size=1m --health-cmd true --user 1000 --hostname other --stop-signal INT \\
    -e SOME=thing -w /tmp --label l=m --dns 192.0.2.53 --add-host far:192.0.2.9 app:1 sh -c 'trap exit INT; sleep 9999 & wait'
  docker run --name ended toolbox sh -c 'echo out; echo error >&2; exit 3' || true
  docker run -d --name stopped --restart unless-stopped app:1; docker stop stopped
  docker create --name never --read-only -v /etc:/host:ro app:1
  docker exec web sh -c 'echo changed > /changed; rm /bin/vi 2>/dev/null || true'`;

export type Json = Readonly<Record<string, unknown>>;
interface Inspected {
  readonly containers: readonly Json[];
  readonly networks: readonly Json[];
  readonly volumes: readonly Json[];
  readonly images: readonly Json[];
}

/** Inspects everything on a host but the containers of services. */
export async function inspectAll(host: WholeHost): Promise<Inspected> {
  const read = async (script: string) => JSON.parse(await host.ok(script)) as readonly Json[];
  return {
    containers: await read("docker inspect $(docker ps -a --filter is-task=false --format '{{.Names}}' | sort)"),
    networks: await read("docker network inspect $(docker network ls --format '{{.Name}}')"),
    volumes: await read("docker volume inspect $(docker volume ls -q | sort)"),
    images: await read("docker image inspect app:1 registry.example/app:2 toolbox"),
  };
}

/** Why a response of `inspect` may be another one after a take-over. */
const reasons: readonly (readonly [string, RegExp])[] = [
  ["Weft's own directories", /(Path|Mountpoint|\.SandboxKey)$|^containers\..*\.Mounts\.\/.*\.Source$/],
  ["the names of storage drivers", /\.(Driver|GraphDriver\..*)$/],
  ["another run", /\.State\.(Pid|StartedAt|FinishedAt|Health\..*)$|\.(SandboxID|ExecIDs)$/],
  ["a new connection to each network, as after every start", /EndpointID$|MacAddress$/],
  ["addresses that nobody has chosen", /^(?!.*networks\.one\.).*\.(IPAddress|IPv4Address)$/i],
  ["the default bridge, which also dockerd makes anew at each start", /NetworkID$|^networks\.bridge\.(Id|Created)$/],
  ["no record of the classic builder's steps", /^images\..*\.Parent$/],
  ["names are given at the take-over", /\.LastTagTime$/],
  [
    "empty objects as null",
    /\.(DriverOpts|IPAMConfig)$|^networks\.(cloth|back|ingress)\.Labels$|gwbridge\.IPAM\.Options$/,
  ],
  ["containers on the host's network are not listed", /^networks\.host\.Containers/],
  ["exposed ports are listed on internal networks too", /^containers\.\/inside\.NetworkSettings\.Ports\./],
  ["names that the default bridge does not resolve", /\.Networks\.bridge\.DNSNames$/],
  ["the time at which this node got a swarm's network", /^networks\.(cloth|back|ingress)\.Created$/],
  ["gossip has a new name for the node at each start", /\.Peers\.[0-9a-f]{12}$/],
  ["a new connection to the gateway bridge", /^networks\.docker_gwbridge\.Containers\./],
  ["the mesh's namespace is not listed", /^networks\.ingress\.(Containers|Peers)$/],
  ["the manager has written the record again", /^(services|nodes)\.[^.]+\.(Version\.Index|UpdatedAt)$/],
  ["no virtual IP without an address on the host's network", /^services\.on-host\.Endpoint\./],
  [
    "the host's network has the id that `network ls` shows",
    /^services\.on-host\.Spec\.TaskTemplate\.Networks\.0\.Target$/,
  ],
  ["dockerd shows a gateway that it chose only after its restart", /^networks\.small\.IPAM\.Config\.0\.Gateway$/],
  ["dockerd shows when a volume's directory last changed", /^volumes\.of-service\.CreatedAt$/],
  ["another engine", /\.Description\.Engine\./],
];

/** Whether a difference is a container of a task, which is made anew, among the members of a network. */
function isTask({ path, before, after }: Difference): boolean {
  const name = ((before ?? after) as Json | undefined)?.["Name"];
  return /^networks\.[^.]+\.Containers\.\w+$/.test(path) && /^[\w-]+\.\w+\.\w{25}$/.test(String(name));
}

/** The differences that have none of these reasons. */
export function unnamedDifferences(before: object, after: object): readonly Difference[] {
  const isNamed = ({ path }: Difference) => reasons.some(([, pattern]) => pattern.test(path));
  return [...differencesOf(before, after, "")].filter((difference) => !isNamed(difference) && !isTask(difference));
}

export interface Difference {
  readonly path: string;
  readonly before: unknown;
  readonly after: unknown;
}

function* differencesOf(before: unknown, after: unknown, path: string): Generator<Difference> {
  const [a, b] = [keyed(before), keyed(after)];
  if (a === undefined || b === undefined) {
    if (before !== after) yield { path, before, after };
    return;
  }
  for (const key of new Set([...Object.keys(a), ...Object.keys(b)])) {
    yield* differencesOf(a[key], b[key], path === "" ? key : `${path}.${key}`);
  }
}

/** An object, or a list by what identifies its elements, because their order may differ. */
function keyed(value: unknown): Json | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  if (!Array.isArray(value)) return value as Json;
  return Object.fromEntries(
    value.map((item: unknown, at) => {
      const { Name, Destination, Id } = (typeof item === "object" && item !== null ? item : {}) as Json;
      return [String(Destination ?? Name ?? Id ?? at), item] as const;
    }),
  );
}

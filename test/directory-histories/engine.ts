// A booted host with Docker or Weft, and a database that writes all the time.
import assert from "node:assert/strict";
import { importToolbox } from "../installed/weft-package.ts";
import type { BootedHost } from "../support/booted-host.ts";

export const stop = "systemctl stop docker.socket docker";

const ticking = "trap exit TERM; while :; do cat /proc/sys/kernel/random/uuid >>/data/ticks; sleep 0.5; done";
const inDatabase = "docker exec $(docker ps -qlf name=db -f status=running)";

export class Engine {
  readonly host: BootedHost;
  readonly isWeft: boolean;
  /** The path that the operator's backups read. */
  backedUp = "/var/lib/docker";
  /** The paths at which a removal must fail, while the data is not in one plain directory. */
  protectedPaths: readonly string[] = ["/var/lib/docker"];

  constructor(host: BootedHost, { isWeft } = { isWeft: true }) {
    this.host = host;
    this.isWeft = isWeft;
  }

  /** Starts the database as a service with a secret, and a container that keeps rows in its own layer. */
  async deploy(): Promise<void> {
    await importToolbox(this.host);
    await this.host.ok(`docker network create front; docker run -d --name app --restart always --network front toolbox
      docker swarm init --advertise-addr ${this.host.address}; echo word | docker secret create word -
      docker service create -d --no-resolve-image --name db --secret word --restart-delay 1s \\
        --mount src=data,dst=/data toolbox sh -c '${ticking}'`);
  }

  untilRunning(): Promise<void> {
    const replicas = "docker service ls --format '{{.Replicas}}'";
    return this.host.until(`${inDatabase} test -s /data/ticks; docker exec app true; ${replicas}`, "1/1");
  }

  /** Writes a row into the volume, and into the container's layer. */
  async write(row: string): Promise<void> {
    await this.untilRunning();
    const append = (file: string) => `sh -c 'grep -qsx ${row} ${file} || echo ${row} >>${file}'`;
    await this.host.until(`${inDatabase} ${append("/data/rows")}; docker exec app ${append("/layer-rows")}`, "");
  }

  /** The rows and the objects that the engine has. */
  async read(): Promise<readonly string[]> {
    const script = `set -o pipefail; {
      ${inDatabase} cat /data/rows /run/secrets/word | sed 's/^/volume row /'
      docker exec app cat /layer-rows | sed 's/^/layer row /'
      docker volume ls --format 'volume {{.Name}}'; docker images --format 'image {{.Repository}}'
      docker network ls -f name=front --format 'network {{.Name}}'; docker secret ls --format 'secret {{.Name}}'
    } >/run/facts`;
    await this.host.until(script, "");
    return (await this.host.ok("cat /run/facts")).split("\n");
  }

  /** The rows in a copy of the data root. A link is not followed, because that would not be in a backup. */
  async rowsInCopy(directory: string): Promise<readonly string[]> {
    const rowsIn = (name: string) => `find ${directory} -type f -name ${name} -exec sed 's/^/copied ${name} /' {} +`;
    const rows = await this.host.ok(`{ ${rowsIn("rows")}; ${rowsIn("layer-rows")}; } | sort -u`);
    return rows.split("\n").filter(Boolean);
  }

  /**
   * Copies a directory in each usual way.
   * @returns the commands that report success, although their copy lacks this row of the volume.
   */
  async findIncompleteCopies(directory: string, row: string): Promise<readonly string[]> {
    const commands = [directory, `${directory}/`, `${directory}/volumes`, `${directory}/volumes/data`].flatMap(
      (path) => [
        `tar -cf ../copy.tar ${path} && tar -xf ../copy.tar`,
        `tar -cf ../copy.tar -C ${path} . && tar -xf ../copy.tar`,
        `rsync -a ${path} .`,
        `cp -a ${path} .`,
      ],
    );
    const script = commands.map(
      (command) => `rm -rf /var/tmp/copy; mkdir /var/tmp/copy; cd /var/tmp/copy
        if { ${command}; } 2>/dev/null; then grep -qrx --include=rows ${row} . || echo '${command}'; fi`,
    );
    // tar fails if a file changes while it is read.
    const paused = "$(docker ps -qf name=db)";
    const printed = await this.host.ok(`docker pause ${paused} >/dev/null; ${script.join("\n")}
      cd /; rm -rf /var/tmp/copy*; docker unpause ${paused} >/dev/null`);
    return printed.split("\n").filter(Boolean);
  }

  /** Asserts that the newest row is in one file only, and that this is where the engine says. */
  async checkOnePlace(row: string): Promise<void> {
    const files = `find /var/lib /srv -path '*/volumes/data/_data/rows' -exec grep -lx ${row} {} + | xargs stat -c %d:%i | sort -u`;
    const reported = "stat -c %d:%i $(docker volume inspect -f '{{.Mountpoint}}' data)/rows";
    assert.equal(await this.host.ok(files), await this.host.ok(reported));
  }
}

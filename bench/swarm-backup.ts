// Compares a backup of a worker's volume with restic alone, on the same files and the same S3 server, and measures
// weftd's memory meanwhile: swarm-backup.ts [COUNT] [MEGABYTES...].
//
// Weft's time begins when the local copy exists, which is the time that the snapshot reports for its data. It ends with
// `weft backups run`, so it includes the removal of the copy and the entry in the catalogue.
import { join } from "node:path";
import { weftdIn } from "../src/lib/base/weftd-process.ts";
import type { SwarmBackupsStatus } from "../src/server/api/mod.ts";
import { formSwarm } from "../test/support/app-image.ts";
import { enableBackupsAtFullCost, openLabStorage, type Storage, weftWith } from "../test/support/backup-storage.ts";
import { command, eventually, succeeds, type TestLab, withLab } from "../test/support/lab.ts";
import { median } from "./figures.ts";
import { timed } from "./measure.ts";
import { takePeakMiB } from "./process-usage.ts";

const fileMegabytes = 20;
const timeoutMs = 600_000;
const [count = 3, ...given] = process.argv.slice(2).map(Number);
const sizes = given.length > 0 ? given : [200, 2000];
if (![count, ...sizes.map((size) => size / fileMegabytes)].every((number) => Number.isInteger(number) && number > 0)) {
  throw new RangeError(`usage: swarm-backup.ts [COUNT] [MEGABYTES...], in multiples of ${fileMegabytes} MB`);
}

/** Each of these commands runs for every file before a backup. */
const changes = [
  ["new", `head -c ${fileMegabytes}000000 /dev/urandom >$file`],
  ["one block changed", "dd if=/dev/urandom of=$file bs=8k count=1 seek=1000 conv=notrunc status=none"],
  ["unchanged", ":"],
] as const;

await withLab("wswbackup", 2, async (lab) => {
  await formSwarm(lab);
  await using storage = await openLabStorage("s3", lab);
  await enableBackupsAtFullCost(lab, storage, "--every=24h");
  const takePeaks = () => [2, 1].map((host) => takePeakMiB(weftdIn(lab.host(host).pidFile) ?? 0).toFixed(0));
  console.log("| MB | files | Weft, s | restic, s | ratio | weftd's peak on the volume's node, leader, MiB |");
  console.log("|---|---|---|---|---|---|");
  for (const megabytes of sizes) {
    const { name, directory, weftMs, resticMs } = await addVolume(lab, storage, `data${megabytes}`);
    for (const [title, change] of changes) {
      const script = `cd "$1"; for file in $(seq ${megabytes / fileMegabytes}); do ${change}; done; sync -f .`;
      const weft: number[] = [];
      const restic: number[] = [];
      const turns = [async () => weft.push(await weftMs()), async () => restic.push(await resticMs())];
      takePeaks();
      for (let run = 0; run < count; run++) {
        await succeeds("writing the files", () => command(["sh", "-ec", script, "sh", directory], { timeoutMs }));
        for (const turn of run % 2 === 0 ? turns : turns.toReversed()) await turn();
      }
      const figures = [median(weft) / 1000, median(restic) / 1000, median(weft) / median(restic)];
      const cells = [megabytes, title, ...figures.map((figure) => figure.toFixed(2)), takePeaks().join(", ")];
      console.log(`| ${cells.join(" | ")} |`);
    }
    await lab.ok(1, "service", "rm", name);
  }
});

/** Makes an empty kept volume on host 2. Both of its repositories exist afterwards, and no scheduled backup is due. */
async function addVolume(lab: TestLab, storage: Storage, name: string) {
  const weft = (...words: readonly string[]) =>
    succeeds("weft backups", () => weftWith(storage, lab.host(1), "backups", ...words));
  const restic = (...words: readonly string[]) => {
    const variables = [`PATH=${process.env["PATH"]}`, "RESTIC_PASSWORD=bench", ...storage.variables];
    const options = [`--repo=${storage.location}/alone-${name}`, `--cache-dir=${storage.scratch}/restic`, "--quiet"];
    const inHost = ["nsenter", `--net=/proc/${weftdIn(lab.host(2).pidFile)}/ns/net`, "env", "-i", ...variables];
    return succeeds("restic", () => command([...inHost, "restic", ...options, ...words], { timeoutMs }));
  };
  const savedAt = async () => {
    const { stdout } = await weftWith(storage, lab.host(1), "backups", "status", "--json");
    const { volumes }: SwarmBackupsStatus = JSON.parse(stdout);
    return volumes.find((volume) => volume.name === name)?.status.savedAt ?? undefined;
  };
  const create = `service create -q --no-resolve-image --init --name ${name} --label weft.volumes=keep`;
  const place = ["--constraint=node.hostname==host2", `--mount=src=${name},dst=/data`];
  await lab.ok(1, ...create.split(" "), ...place, "toolbox", "sleep", "100000");
  await eventually("the first backup is made", savedAt);
  await weft("run");
  await restic("init");
  const directory = join(lab.host(2).dataRoot, "volumes", name, "_data");
  return {
    name,
    directory,
    resticMs: () => timed(() => restic("backup", directory)),
    weftMs: async () => {
      await weft("run", name);
      const endMs = Date.now();
      return endMs - Date.parse((await savedAt()) ?? "");
    },
  };
}

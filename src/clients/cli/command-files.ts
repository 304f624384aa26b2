// Says which files have the commands that begin with a word. Loading all commands takes longer than most of them run.
import type { Command } from "./command.ts";
import { CommandList } from "./command-list.ts";

type Load = () => Promise<readonly Command[]>;

const loadBackups: Load = async () => {
  const { swarmBackupCommands, volumeRestoreCommand } = await import("./backups.ts");
  return [...swarmBackupCommands, volumeRestoreCommand];
};
const loadData: Load = async () => (await import("./data.ts")).dataCommands;
const loadHost: Load = async () => (await import("./host.ts")).hostCommands;
const loadReleases: Load = async () => (await import("./releases.ts")).releaseCommands;
const loadScripts: Load = async () => (await import("./scripts.ts")).scriptCommands;

const loaders = new Map<string, Load>([
  ["address", async () => (await import("./address.ts")).addressCommands],
  ["backups", loadBackups],
  ["bench", loadScripts],
  ["bugreport", async () => [(await import("./bugreport.ts")).bugReportCommand]],
  ["capture", async () => [(await import("./capture.ts")).captureCommand]],
  ["config", loadData],
  ["connect", async () => [(await import("./connect.ts")).connectCommand]],
  ["dashboard", async () => [(await import("./dashboard.ts")).dashboardCommand]],
  ["delete-data", async () => [(await import("./delete-data.ts")).deleteDataCommand]],
  ["demo", async () => (await import("./demo.ts")).demoCommands],
  ["deploy", async () => [(await import("./deploy.ts")).deployCommand]],
  ["doctor", async () => (await import("./doctor.ts")).doctorCommands],
  ["down", loadHost],
  ["drain", async () => [(await import("./drain.ts")).drainCommand]],
  ["exec", async () => [(await import("./exec.ts")).execCommand]],
  ["firewall", async () => [(await import("./firewall.ts")).firewallCommand]],
  ["flows", async () => [(await import("./flows.ts")).flowsCommand]],
  ["forward", async () => [(await import("./forward.ts")).forwardCommand]],
  ["host", async () => [...(await loadHost()), ...(await import("./backup.ts")).backupCommands]],
  ["http", loadHttp],
  ["init", async () => [(await import("./init.ts")).initCommand]],
  ["lab", async () => (await import("./lab.ts")).labCommands],
  ["limit", async () => [(await import("./limit.ts")).limitCommand]],
  ["logs", async () => [(await import("./logs.ts")).logsCommand]],
  ["lookups", async () => [(await import("./lookups.ts")).lookupsCommand]],
  ["network", async () => (await import("./network.ts")).networkCommands],
  ["notify", async () => (await import("./notify.ts")).notifyCommands],
  ["package", loadScripts],
  ["peer", async () => (await import("./peer.ts")).peerCommands],
  ["policy", async () => (await import("./policy.ts")).policyCommands],
  ["ps", async () => [(await import("./ps.ts")).psCommand]],
  ["readmit", async () => [(await import("./readmit.ts")).readmitCommand]],
  ["rebalance", async () => [(await import("./rebalance.ts")).rebalanceCommand]],
  ["registry", async () => (await import("./registry.ts")).registryCommands],
  ["releases", loadReleases],
  ["restart", loadHost],
  ["rollback", loadReleases],
  ["rotate-keys", async () => [(await import("./rotate-keys.ts")).rotateKeysCommand]],
  ["run", async () => [(await import("./run.ts")).runCommand]],
  ["schedules", async () => [(await import("./schedules.ts")).schedulesCommand]],
  ["secret", loadData],
  ["setup", async () => [(await import("./setup.ts")).setupCommand]],
  ["site", loadScripts],
  ["status", loadHost],
  ["take-over", async () => [(await import("./take-over.ts")).takeOverCommand]],
  ["test", loadScripts],
  ["throughput", async () => [(await import("./throughput.ts")).throughputCommand]],
  ["traffic", async () => [(await import("./traffic.ts")).trafficCommand]],
  ["underlay", async () => (await import("./underlay.ts")).underlayCommands],
  ["up", loadHost],
  ["volume", async () => [...(await import("./volume.ts")).volumeCommands, ...(await loadBackups())]],
]);

async function loadHttp(): Promise<readonly Command[]> {
  const { httpCommands } = await import("./http.ts");
  const { httpAddressesCommand } = await import("./http-addresses.ts");
  return [...httpCommands, httpAddressesCommand];
}

/** Loads the commands that begin with this word. For any other word, such as a plural or a typo, it loads all. */
export async function loadCommands(firstWord: string): Promise<CommandList> {
  const load = loaders.get(firstWord);
  return load === undefined ? (await import("./commands.ts")).allCommands : new CommandList(await load());
}

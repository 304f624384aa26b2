import { addressCommands } from "./address.ts";
import { backupCommands } from "./backup.ts";
import { swarmBackupCommands, volumeRestoreCommand } from "./backups.ts";
import { bugReportCommand } from "./bugreport.ts";
import { captureCommand } from "./capture.ts";
import type { Command } from "./command.ts";
import { CommandList } from "./command-list.ts";
import { connectCommand } from "./connect.ts";
import { dashboardCommand } from "./dashboard.ts";
import { dataCommands } from "./data.ts";
import { deleteDataCommand } from "./delete-data.ts";
import { demoCommands } from "./demo.ts";
import { deployCommand } from "./deploy.ts";
import { doctorCommands } from "./doctor.ts";
import { drainCommand } from "./drain.ts";
import { execCommand } from "./exec.ts";
import { firewallCommand } from "./firewall.ts";
import { flowsCommand } from "./flows.ts";
import { forwardCommand } from "./forward.ts";
import { hostCommands } from "./host.ts";
import { httpCommands } from "./http.ts";
import { httpAddressesCommand } from "./http-addresses.ts";
import { initCommand } from "./init.ts";
import { labCommands } from "./lab.ts";
import { limitCommand } from "./limit.ts";
import { logsCommand } from "./logs.ts";
import { lookupsCommand } from "./lookups.ts";
import { networkCommands } from "./network.ts";
import { notifyCommands } from "./notify.ts";
import { peerCommands } from "./peer.ts";
import { policyCommands } from "./policy.ts";
import { psCommand } from "./ps.ts";
import { readmitCommand } from "./readmit.ts";
import { rebalanceCommand } from "./rebalance.ts";
import { registryCommands } from "./registry.ts";
import { releaseCommands } from "./releases.ts";
import { rotateKeysCommand } from "./rotate-keys.ts";
import { runCommand } from "./run.ts";
import { schedulesCommand } from "./schedules.ts";
import { scriptCommands } from "./scripts.ts";
import { setupCommand } from "./setup.ts";
import { takeOverCommand } from "./take-over.ts";
import { throughputCommand } from "./throughput.ts";
import { trafficCommand } from "./traffic.ts";
import { underlayCommands } from "./underlay.ts";
import { volumeCommands } from "./volume.ts";

interface Section {
  /** The heading in the short list of `weft help`. */
  readonly topic: "Network" | "Applications" | "Servers" | "Development";
  readonly title: string;
  readonly commands: readonly Command[];
}

/** The commands by what an operator wants to do, in the order of `weft help`. */
export const sections: readonly Section[] = [
  {
    topic: "Network",
    title: "Look inside networks",
    commands: [...networkCommands, captureCommand, throughputCommand],
  },
  {
    topic: "Network",
    title: "Find problems",
    commands: [...doctorCommands, trafficCommand, limitCommand, lookupsCommand, dashboardCommand, ...notifyCommands],
  },
  {
    topic: "Network",
    title: "Publish services",
    commands: [...httpCommands, httpAddressesCommand, ...addressCommands],
  },
  {
    topic: "Network",
    title: "Protect traffic",
    commands: [firewallCommand, ...policyCommands, flowsCommand, rotateKeysCommand],
  },
  {
    topic: "Network",
    title: "Connect hosts and laptops",
    commands: [...underlayCommands, forwardCommand, ...peerCommands],
  },
  {
    topic: "Applications",
    title: "Run a project",
    commands: [
      initCommand,
      deployCommand,
      psCommand,
      logsCommand,
      execCommand,
      runCommand,
      ...releaseCommands,
      schedulesCommand,
    ],
  },
  { topic: "Applications", title: "Back up a swarm", commands: swarmBackupCommands },
  {
    topic: "Applications",
    title: "Manage data and credentials",
    commands: [...volumeCommands, volumeRestoreCommand, ...dataCommands, ...registryCommands],
  },
  {
    topic: "Servers",
    title: "Manage servers",
    commands: [setupCommand, connectCommand, drainCommand, readmitCommand, rebalanceCommand, bugReportCommand],
  },
  { topic: "Servers", title: "Run this host", commands: [...hostCommands, takeOverCommand, deleteDataCommand] },
  { topic: "Servers", title: "Back up a host", commands: backupCommands },
  { topic: "Servers", title: "Try Weft on one machine", commands: [...demoCommands, ...labCommands] },
  { topic: "Development", title: "Develop Weft", commands: scriptCommands },
];

export const commands: readonly Command[] = sections.flatMap((section) => section.commands);

export const allCommands = new CommandList(commands);

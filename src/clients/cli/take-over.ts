import { Secret } from "../../lib/base/secret.ts";
import type { Command } from "./command.ts";
import { print, printLine } from "./output.ts";
import { readPassword } from "./secret-file.ts";

export const takeOverCommand: Command = {
  name: "take-over",
  summary: "Migrate this host from Docker, including its containers, images, volumes and networks",
  details: `Nothing is copied, and you can roll back. Containers are down while Docker stops and Weft starts.
--dry-run changes nothing, and Docker keeps running.`,
  options: {
    "dry-run": {
      about: "only report what can and cannot be migrated, and why",
      overrides: ["back", "finish"],
    },
    json: { about: "print JSON", requires: ["dry-run"] },
    leave: { about: "continue even if something cannot be migrated" },
    "allow-exposure": {
      about: "continue even if a protection is lost, such as a limit on containers' disks",
    },
    "unlock-key-file": { value: "FILE", about: "a file containing the unlock key of a locked swarm" },
    back: { about: "roll back to Docker, keeping the latest files in containers and volumes", excludes: ["finish"] },
    finish: { about: "make Weft independent of Docker's directories; you cannot roll back afterwards" },
  },
  needs: "host",
  example: "weft take-over --dry-run",
  run: async (given, signal) => {
    // This module is large, and other commands do not need it.
    const migration = await import("../take-over/mod.ts");
    const key = await readPassword(given.value("unlock-key-file"), "unlock key");
    const options = {
      leave: given.has("leave"),
      acceptsExposure: given.has("allow-exposure"),
      unlockKey: key && new Secret(key.text),
    };
    if (given.has("dry-run")) {
      const report = await migration.checkTakeOver(options, signal);
      print(migration.formatReport(report), report, given.has("json"));
      return report.isPossible ? 0 : 1;
    }
    if (given.has("finish")) await migration.finish(printLine, signal);
    else if (given.has("back")) await migration.goBack(options, printLine, signal);
    else await migration.takeOver(options, printLine, signal);
    return 0;
  },
};

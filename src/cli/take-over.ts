import { Secret } from "../base/secret.ts";
import { keyOf } from "./backup.ts";
import type { Command } from "./command.ts";
import { print, printLine } from "./output.ts";

export const takeOverCommand: Command = {
  name: "take-over",
  summary: "Take this host over from Docker, with its containers, images, volumes and networks",
  details: `Nothing is copied, and you can go back. Containers are down while Docker stops and Weft starts.
--check changes nothing, and Docker goes on running.`,
  options: {
    check: { about: "only say what will come, what will not and why", excludes: ["back", "finish"] },
    json: { about: "print JSON", requires: ["check"] },
    leave: { about: "go on even if something cannot come along" },
    "unlock-key-file": { value: "PATH", about: "a file with the unlock key of a swarm whose managers are locked" },
    back: { about: "go back to Docker, with the newest files of its containers and volumes", excludes: ["finish"] },
    finish: { about: "later: make Weft independent of Docker's directories; there is no way back then" },
  },
  example: "weft take-over --check",
  run: async (given, signal) => {
    // This module is large, and other commands do not need it.
    const room = await import("../take-over/mod.ts");
    const key = await keyOf(given.value("unlock-key-file"), "unlock key");
    const options = { leave: given.has("leave"), unlockKey: key === undefined ? undefined : new Secret(key) };
    if (given.has("check")) {
      const report = await room.checkTakeOver(options, signal);
      print(room.formatReport(report), report, given.has("json"));
      return report.isPossible ? 0 : 1;
    }
    if (given.has("finish")) await room.finish(printLine, signal);
    else if (given.has("back")) await room.goBack(options, printLine, signal);
    else await room.takeOver(options, printLine, signal);
    return 0;
  },
};

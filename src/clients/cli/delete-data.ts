import { EngineError } from "../../lib/base/errors.ts";
import type { Command } from "./command.ts";
import { openPrompt } from "./confirm.ts";
import { print, printLine } from "./output.ts";

export const deleteDataCommand: Command = {
  name: "delete-data",
  summary: "Stop weftd, and delete this host's volumes, images, containers and keys of the swarm",
  details: `It lists them first, and asks. Removing or purging the package deletes none of them.
Settings, bind-mounted directories and your own files in the data root stay.`,
  options: {
    "dry-run": { about: "only list what would be deleted", overrides: ["yes"] },
    json: { about: "print JSON", requires: ["dry-run"] },
    yes: { about: "do not ask for confirmation", short: "y" },
  },
  needs: "host",
  example: "weft delete-data --dry-run",
  run: async ({ has }, signal) => {
    // These modules load kernel code, which help texts and the other commands must do without.
    const { deleteData, describeDeletion, findStoredData } = await import("../host/mod.ts");
    await requireOwnData();

    const data = findStoredData();
    const isEmpty = data.paths.length === 0;
    const lines = isEmpty ? ["Weft has no data on this host."] : describeDeletion(data);
    print(`${lines.join("\n")}\n`, data, has("json"));
    if (isEmpty || has("dry-run")) return 0;

    if (!has("yes")) {
      using prompt = openPrompt(signal);
      await prompt.confirm("This cannot be undone. Continue?");
    }

    await deleteData(data, signal);
    printLine("Weft's data is deleted. 'weft up' starts an empty weftd.");
    return 0;
  },
};

async function requireOwnData(): Promise<void> {
  if (process.getuid?.() !== 0) throw new EngineError("forbidden", "cannot delete the data: only root can; use sudo");

  const { canGoBack } = await import("../take-over/mod.ts");
  if (!canGoBack()) return;
  const help = "to keep it, first run 'weft take-over --back'; to delete it too, 'weft take-over --finish'";
  throw new EngineError("conflict", `cannot delete the data, because some of it is still Docker's: ${help}`);
}

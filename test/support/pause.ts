import { stopAllOf } from "../../src/clients/lab/mod.ts";
import { signalQuietly } from "../../src/lib/base/process-group.ts";
import { command, succeeds, type TestLab } from "./lab.ts";

/**
 * Pauses a host like a virtual machine, until the result is disposed: its processes stand still, and no frame gets in or
 * out, although its link stays up.
 */
export async function pauseHost({ lab, host }: TestLab, number: number): Promise<AsyncDisposable> {
  const setPort = (...words: readonly string[]) =>
    succeeds("ip link set", () => command(["ip", "-n", lab.switchNamespace, "link", "set", `p${number}`, ...words]));
  await setPort("nomaster");
  const stopped = await stopAllOf(host(number));
  return {
    async [Symbol.asyncDispose]() {
      for (const pid of stopped) signalQuietly(pid, "SIGCONT");
      await setPort("master", "br0");
    },
  };
}

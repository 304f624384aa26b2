// Helpers for HTTP routing in a lab: its commands, and clients outside the hosts.
import assert from "node:assert/strict";
import { commandPath } from "./built-command.ts";
import { command, eventually, type TestLab } from "./lab.ts";

/**
 * A page that says which service answers, and which client it sees. `held` is answered when the file `/tmp/go` exists.
 */
export const page = (name: string) => `mkdir -p /tmp/cgi-bin; cat > /tmp/cgi-bin/who <<'END'
#!/bin/sh
echo; echo ${name} $HTTP_X_FORWARDED_FOR
END
cat > /tmp/cgi-bin/held <<'END'
#!/bin/sh
touch /tmp/held; while [ ! -e /tmp/go ]; do sleep 0.1; done
echo; echo ${name} whole
END
chmod +x /tmp/cgi-bin/*; echo ${name} > /tmp/index.html; exec httpd -f -p 80 -h /tmp`;

/** Runs `weft WORDS` with a host's weftd. */
export async function weft(lab: TestLab, number: number, ...args: readonly string[]): Promise<string> {
  const to = `DOCKER_HOST=unix://${lab.host(number).socket}`;
  const { code, output, stdout } = await command(["env", to, process.execPath, commandPath, ...args]);
  assert.equal(code, 0, output);
  return stdout;
}

export async function createService(lab: TestLab, name: string, options: readonly string[], text = page(name)) {
  const fixed = ["--update-monitor", "100ms", "--stop-signal", "KILL", "--no-resolve-image", "--name", name];
  await lab.ok(1, "service", "create", "-d", ...fixed, ...options, "toolbox", "sh", "-c", text);
}

/** The options `--label com.docker.lb.…` for each of these texts. */
export function labels(...texts: readonly string[]): readonly string[] {
  return texts.flatMap((text) => ["--label", text.startsWith("weft.") ? text : `com.docker.lb.${text}`]);
}

/** The response and its status, as a client outside gets them. */
export async function requestFrom(
  lab: TestLab,
  url: string,
  host: string,
  ...more: readonly string[]
): Promise<string> {
  const curl = ["curl", "-s", "-m", "60", "-w", " %{http_code}", "-H", `Host: ${host}`, ...more, url];
  const outside = `--net=/run/netns/${lab.lab.switchNamespace}`;
  return (await command(["nsenter", outside, ...curl])).stdout.replace(/\s+/g, " ").trim();
}

export async function untilProxiesRun(lab: TestLab, at = 1): Promise<void> {
  await eventually("a proxy runs on every node", async () => {
    return !/no proxy runs/.test(await weft(lab, at, "http", "status"));
  });
}

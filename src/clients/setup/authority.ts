import { EngineError, messageOf } from "../../lib/base/errors.ts";
import { shownUrl } from "../../lib/base/shown-url.ts";
import { quoteForShell } from "../../lib/base/ssh.ts";
import type { HttpSettings, Remote } from "./model.ts";
import { packagedNode } from "./packages.ts";

/** Runs on the manager, because the laptop may not reach the same servers. Node's own advice follows a semicolon. */
const readDirectory = `
const { directoryUrl, rootPem } = JSON.parse(fs.readFileSync(0));
const fail = (reason) => { console.error(reason); process.exit(1); };
setTimeout(fail, 30000, "no response in 30 s");
(directoryUrl.startsWith("http:") ? http : https).get(directoryUrl, { ca: rootPem, headers: { "user-agent": "weft" } }, async (response) => {
  if (Buffer.concat(await response.toArray()).includes("newAccount")) process.exit(0);
  fail("the response with status " + response.statusCode + " is no ACME directory");
}).on("error", (error) => fail(error.message.split(";")[0] || error.code));`;

/** Tries the server in `--ca`, unless weftd would reach it through a proxy. @throws {EngineError} */
export async function checkAuthority(
  manager: Pick<Remote, "run" | "call">,
  { authority }: HttpSettings,
): Promise<void> {
  const { directoryUrl, rootPem } = authority ?? {};
  if ((await manager.call<{ HttpsProxy?: string }>("/info")).HttpsProxy) return;
  try {
    await manager.run(
      `${packagedNode} --use-system-ca -e ${quoteForShell(readDirectory)}`,
      JSON.stringify({ directoryUrl, rootPem }),
    );
  } catch (cause) {
    const advice =
      "check --ca and --ca-root. For a server that starts later, leave out these and --email, and then use 'weft http enable'";
    throw new EngineError(
      "unavailable",
      `cannot use the ACME server ${shownUrl(directoryUrl ?? "")} from ${messageOf(cause)}; ${advice}`,
      { cause },
    );
  }
}

// A service's program: receives pushes for /srv/repository, hashes uploads, and is its own sign-in service.
// It runs in a container with only this file, so it imports nothing but Node's modules.
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { createServer } from "node:http";

const token = "t".repeat(3000);

createServer(async (request, response) => {
  const { url = "", headers } = request;
  if (url === "/check") {
    response.writeHead(headers.cookie === "session=ann" ? 200 : 401, { "x-token": token }).end();
  } else if (headers["x-token"] !== token) {
    response.writeHead(500).end("the request has no token");
  } else if (url === "/upload") {
    const hash = createHash("sha256");
    for await (const chunk of request) hash.update(chunk);
    response.end(hash.digest("hex"));
  } else {
    const isFirst = url.includes("/info/refs");
    response.setHeader("content-type", `application/x-git-receive-pack-${isFirst ? "advertisement" : "result"}`);
    if (isFirst) response.write("001f# service=git-receive-pack\n0000");
    const words = ["receive-pack", "--stateless-rpc", ...(isFirst ? ["--advertise-refs"] : []), "/srv/repository"];
    const git = spawn("git", words, { stdio: ["pipe", "pipe", "inherit"] });
    // git exits early on a damaged pack, and reports that itself.
    request.pipe(git.stdin).on("error", (error) => console.error(error.message));
    git.stdout.pipe(response);
  }
}).listen(80);

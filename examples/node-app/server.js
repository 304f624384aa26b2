// This server does nothing for its deployments: it has no signal handler and no health check.
import { hash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import express from "express";
import { Server } from "socket.io";

const { version } = JSON.parse(readFileSync("package.json", "utf8"));
const app = express();

// As with a bundler, a script's URL has a hash of its content, and a release has only its own scripts.
const imports = {};
for (const name of readdirSync("scripts")) {
  const code = readFileSync(`scripts/${name}`, "utf8").replaceAll("__VERSION__", version);
  imports[name] = `/assets/${hash("sha256", code).slice(0, 8)}-${name}`;
  app.get(imports[name], (_request, response) => {
    response.type("js").set("Cache-Control", "public, max-age=31536000, immutable").send(code);
  });
}

const page = `<!doctype html>
<html lang="en">
<title>Reports</title>
<link rel="icon" href="data:,">
<script type="importmap">${JSON.stringify({ imports })}</script>
<script src="/socket.io/socket.io.min.js"></script>
<script type="module" src="${imports["main.js"]}"></script>
<h1></h1>
<p>It is <time></time> on <output></output>.</p>
<button>Write a report</button>
<ol></ol>`;

app.get("/", (_request, response) => response.send(page));

app.post("/reports", async (_request, response) => {
  console.log("report started");
  await sleep(20_000);
  console.log("report finished");
  response.send("done");
});

const server = createServer(app);
const sockets = new Server(server);
setInterval(() => sockets.emit("time", new Date().toISOString(), hostname()), 1000);
server.listen(3000);

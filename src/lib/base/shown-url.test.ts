import assert from "node:assert/strict";
import { test } from "node:test";
import { shownUrl, withShownUrls } from "./shown-url.ts";

/** Each way to join one part of each list. */
function joined(...lists: readonly (readonly string[])[]): readonly string[] {
  return lists.reduce((heads, tails) => heads.flatMap((head) => tails.map((tail) => head + tail)), [""]);
}

const schemes = ["https://", "HTTP://", "socks5h://", "rest:https://"];
const accounts = ["", "hunter2@", ":hunter2@", "me:hunter2@", "me@a.example:hunter2@", "me:hunter2@'%40:hunter2@"];
const hosts = ["host.example", "host.example:5000", "[2001:db8::1]:443"];
const endings = ["", "?hunter2", "?hunter2==", "?scope=a&X-Amz-Signature=hunter2", "?a=b@c&d=hunter2", "#key=hunter2"];

test("a URL keeps its scheme, host and path, and loses its secrets", () => {
  for (const scheme of ["https://", "HTTP://", "socks5h://", ""]) {
    for (const place of joined(hosts, ["", "/", "/v2/app@sha256:0a"])) {
      for (const url of joined([scheme], accounts, [place], endings)) {
        const shown = shownUrl(url);
        assert.ok(shown.startsWith(scheme) && shown.includes(place) && !shown.includes("hunter2"), `${url}: ${shown}`);
        assert.equal(shownUrl(shown), shown);
      }
    }
  }
});

test("a mistyped URL loses its secrets too", () => {
  const passwords = joined(["me:", "me:hunter2"], ["", "/", "?", "#", " ", '"', "\n", "%"], ["hunter2@"]);
  for (const url of joined(["https://", " https://", "https:", "https:/", ""], passwords, ["a", "a:b", "["], endings)) {
    assert.doesNotMatch(shownUrl(url), /hunter2/, url);
  }
});

test("a text loses the secrets of each URL, and keeps its other words", () => {
  for (const url of joined(schemes, accounts, hosts, ["/file"], endings)) {
    const shown = withShownUrls(url);
    assert.match(shown, /^(?!.*hunter2).*\/file/, url);
    for (const quote of [
      (text: string) => `Get "${text}": EOF`,
      (text: string) => `clone of '${text}' failed\nat ${text}: 404 (${text}).`,
      (text: string) => JSON.stringify(JSON.stringify([text, text])),
    ]) {
      assert.equal(withShownUrls(quote(url)), quote(shown));
    }
    assert.doesNotMatch(withShownUrls(`${url},${url} https://cache.example/${url}`), /hunter2/, url);
  }
});

test("an address without secrets stays as it is written", () => {
  for (const url of [
    "",
    "proxy.example:3128",
    "https://Registry.example:443/v2/",
    "https://auth.docker.io/token?scope=repository%3Alibrary%2Falpine%3Apull&service=registry.docker.io",
    "https://host.example/app.git#main:docker",
    "ssh://git@host.example/app.git",
    "file:///usr/lib/node_modules/@scope/a.js:1:2",
    "unix:///run/weft.sock",
  ]) {
    assert.deepEqual([shownUrl(url), withShownUrls(url)], [url, url]);
  }
});

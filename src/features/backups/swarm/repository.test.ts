import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { Repository } from "./repository.ts";

const secrets = { password: "correct horse", s3Secret: "s3-secret", sshKey: "ssh-key" };
const fields = { ...secrets, s3KeyId: "id", knownHosts: "host key" };
const open = (location: string) => new Repository({ ...fields, location });

test("each kind of storage gets a directory for each repository", () => {
  const cases = [
    ["s3:https://s3.example/bucket/path//", "s3:https://s3.example/bucket/path/swarm"],
    ["s3:s3.example/bucket", "s3:s3.example/bucket/swarm"],
    ["s3:http://[fd00::1]:9000/bucket", "s3:http://[fd00::1]:9000/bucket/swarm"],
    ["sftp:me@host.example:/srv/weft", "sftp:me@host.example:/srv/weft/swarm"],
    ["sftp:host.example:", "sftp:host.example:swarm"],
    ["sftp:host.example:/", "sftp:host.example:/swarm"],
    ["sftp://me@host.example:2222//srv", "sftp://me@host.example:2222//srv/swarm"],
    ["rest:https://me:pw@host.example:8000/", "rest:https://me:pw@host.example:8000/swarm"],
  ] as const;
  for (const [location, expected] of cases) assert.equal(open(location).ofSwarm().reveal().location, expected);
});

test("other locations, and those without their credentials, are refused", () => {
  const locations = [
    ...["", "/srv/weft", "local:/srv", "rclone:remote:path", "https://host.example/path", "s3:host.example"],
    ...["sftp:host.example", "sftp:-v:/srv", "sftp:-v@host.example:/srv", "sftp://-v/srv", "sftp:host.example:/a b"],
    ...["rest:host.example", "rest:file:///srv", "rest:https://host.example/?a", "rest:https://host.example/\n"],
  ];
  for (const location of locations) assert.throws(() => open(location), { code: "invalid" }, location);
  for (const missing of [{ s3KeyId: "" }, { s3Secret: "" }])
    assert.throws(() => new Repository({ ...fields, ...missing, location: "s3:s3.example/b" }), /AWS_ACCESS_KEY_ID/);
  for (const missing of [{ sshKey: "" }, { knownHosts: "" }])
    assert.throws(() => new Repository({ ...fields, ...missing, location: "sftp:host.example:/" }), /--ssh-key/);
});

test("names, messages and logs have no password", () => {
  const location = "rest:https://me:p@ss:word@host.example/path";
  const repository = open(location);
  assert.equal(repository.name, "rest:https://me@host.example/path");
  assert.equal(
    repository.redact(`${location}/swarm: correct horse, s3-secret, correct horse`),
    "rest:https://xxxxx:xxxxx@host.example/path/swarm: ***, ***, ***",
  );
  assert.throws(() => open(`${location}?token=hunter2`), { message: /^invalid repository "rest:.*\/path\?xxxxx"/ });
  const printed = [JSON.stringify({ repository }), inspect(repository, { showHidden: true, getters: true, depth: 9 })];
  for (const secret of [...Object.values(secrets), "p@ss"]) assert.ok(!printed.join().includes(secret), secret);
});

test("an unusual or mistyped location does not show its password", () => {
  const urls = ["https://me@x.example:hunter2@host.example/p", "HTTPS://me:hunter2@host.example/p"];
  for (const url of [...urls, "https:me:hunter2@host.example/p"]) {
    const repository = open(`rest:${url}`);
    assert.doesNotMatch(`${repository.name} ${repository.redact(`Get ${url}/config`)}`, /hunter2/);
  }
  const mistyped = ["sftp://me:hunter2@host.example/p", "s3:id:hunter2@host.example/b", "rest:me:hunter2@host.example"];
  for (const location of [...mistyped, "https://me:hunter2@host.example/p"])
    assert.throws(() => open(location), { message: /^invalid repository (?!.*hunter2)/ });
});

// printf %s DIRECTORY | openssl dgst -sha256 -hmac 'correct horse'
test("derived passwords are those that openssl computes", () => {
  const repository = open("s3:s3.example/bucket");
  const passwords = [repository.ofSwarm(), repository.ofImages(), repository.ofVolume("shop_data")];
  assert.deepEqual(
    passwords.map((one) => one.reveal().password),
    [
      "correct horse",
      "d965e5b7bdb41a0b5b487fdc543d09b76e02692902234a5b02a987f97212ccd7",
      "2681610612aa1e0335c9f4df79008abc45c8ee2a35a814ae46e859f4825e15a9",
    ],
  );
});

test("the longest names of volumes get different directories that a file system accepts", () => {
  const directoryOf = (name: string) => open("sftp:host.example:/").ofVolume(name).name.split("/").at(-1) ?? "";
  const [one, other] = [directoryOf("a".repeat(255)), directoryOf(`${"a".repeat(254)}b`)];
  assert.notEqual(one, other);
  assert.ok(one.length <= 255);
  assert.equal(directoryOf("swarm"), "volume-swarm");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type * as z from "zod";
import {
  descriptionSchema,
  listeningSchema,
  querySchema,
  reachSchema,
  receivedSchema,
  triedSchema,
} from "./queries.ts";

// This is what nodes of release 0.1.0 (b2e9cb2) say to each other. A renamed field would make it unreadable.
const samples: readonly (readonly [z.ZodType, string])[] = [
  [querySchema, '{"kind":"look","term":"web"}'],
  [querySchema, '{"kind":"listen","container":"c2","network":"n1","peer":"10.0.0.1","from":"10.0.1.5"}'],
  [
    querySchema,
    '{"kind":"reach","container":"c1","network":"n1","address":"10.0.1.6","ticket":"t","probePort":4000,"peer":null,"name":"web","targets":[{"address":"10.0.1.6","port":80}]}',
  ],
  [querySchema, '{"kind":"heard","ticket":"t"}'],
  [querySchema, '{"kind":"open"}'],
  [querySchema, '{"kind":"try","address":"10.0.0.2","port":4001,"ticket":"t"}'],
  [
    descriptionSchema,
    '{"node":"host1","member":"host1-1","container":{"id":"c1","name":"web","isRunning":true,"health":"none","endpoints":[{"network":"n1","networkName":"cloth","driver":"overlay","address":"10.0.1.5","names":["web"],"isUp":true,"mtuBytes":1450,"isEncrypted":false,"isClosed":false,"told":[{"owner":"host2-1","entries":1,"digest":"d"}],"service":{"name":"web","virtualIp":"10.0.1.2"}}],"listeners":[{"address":"0.0.0.0","port":80}],"overflows":0,"exposed":[80],"resolver":{"ndots":0,"search":[]}},"dataPath":"10.0.0.1","dataPort":4789,"clockMs":1797888000000,"addresses":["10.0.0.1"],"filtersBridged":false,"vendor":""}',
  ],
  [listeningSchema, '{"ticket":"t","port":4000}'],
  [triedSchema, '{"isAnswered":true}'],
  [
    reachSchema,
    '{"resolved":["10.0.1.6"],"way":{"mac":"02:42:0a:00:01:06","host":"10.0.0.2"},"sealFault":null,"sent":[100,1450],"answered":[100],"connections":[{"address":"10.0.1.6","port":80,"outcome":"open"}],"frames":{"out":1,"in":1,"strangers":[]},"refused":{"damaged":0,"undecrypted":0},"crowded":[]}',
  ],
  [receivedSchema, '{"sizes":[100],"frames":null,"refused":{"damaged":0,"undecrypted":0}}'],
];

test("the doctors of different releases understand each other", () => {
  for (const [schema, text] of samples) {
    const output = JSON.parse(text) as object;
    assert.deepEqual(schema.parse({ ...output, more: "from a later release" }), output);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { decodeSerf, encodeSerf, type SerfMessage } from "./codec.ts";
import { createSerf, delegateOf, receive, receiveState, userEvent } from "./machine.ts";

const bytes = (hex: string) => new Uint8Array(Buffer.from(hex, "hex"));
const plain = (text: string) => new Uint8Array(Buffer.from(text));

test("what serf 0.9.4 sends is read", () => {
  const event = "0384a24343c3a54c54696d6501a44e616d65a46a6c2061a75061796c6f6164a76c656176652078";
  assert.deepEqual(decodeSerf(bytes(event)), { kind: "event", time: 1, name: "jl a", payload: plain("leave x") });
  const query =
    "048ba441646472a47f000702a746696c74657273c0a5466c61677301a24944ce286a92a6a54c54696d6501a44e616d65aa706565726c6f6f6b75" +
    "70a75061796c6f6164a36e2078a4506f7274cd6d2aab52656c6179466163746f7200aa536f757263654e6f6465a6746865697273a754696d656f" +
    "7574ce3b9aca00";
  assert.deepEqual(decodeSerf(bytes(query)), {
    kind: "query",
    time: 1,
    id: 0x286a92a6,
    address: bytes("7f000702"),
    port: 27_946,
    wantsAck: true,
    name: "peerlookup",
    payload: plain("n x"),
  });
  // This is a list with gaps, as serf keeps it.
  const state =
    "0286aa4576656e744c54696d6502a64576656e747393c0c082a54c54696d6501a64576656e747391" +
    "82a44e616d65a161a75061796c6f6164a162";
  const rest = "ab4c6566744d656d62657273c0a54c54696d6505aa51756572794c54696d6501ac5374617475734c54696d657380";
  assert.deepEqual(decodeSerf(bytes(state + rest)), {
    kind: "state",
    time: 5,
    eventTime: 2,
    queryTime: 1,
    events: [{ time: 1, name: "a", payload: plain("b") }],
  });
  assert.equal(decodeSerf(bytes("08")), undefined);
});

test("messages survive the way, and damaged ones are refused or read, never more", async () => {
  const payload = fc.uint8Array({ maxLength: 40 });
  const [time, name] = [fc.nat(2 ** 40), fc.string({ maxLength: 20 })];
  const id = fc.nat();
  const message: fc.Arbitrary<SerfMessage> = fc.oneof(
    fc.record(
      { kind: fc.constantFrom("leave" as const, "join" as const), time, node: name },
      { noNullPrototype: true },
    ),
    fc.record({ kind: fc.constant("event" as const), time, name, payload }, { noNullPrototype: true }),
    fc.record(
      { kind: fc.constant("response" as const), time, id, from: name, isAck: fc.boolean(), payload },
      { noNullPrototype: true },
    ),
  );
  await fc.assert(fc.property(message, (sent) => assert.deepEqual(decodeSerf(encodeSerf(sent)), sent)));
  await fc.assert(
    fc.property(message, fc.nat(), fc.nat(255), (sent, at, value) => {
      const damaged = Uint8Array.from(encodeSerf(sent));
      damaged[at % damaged.length] = value;
      try {
        decodeSerf(damaged);
      } catch (error) {
        assert.ok(error instanceof Error && /^(DecodeError|TruncatedError)$/.test(error.name), String(error));
      }
    }),
  );
});

test("an update is reported once and passed on, by either way", () => {
  const [one, two, three] = [createSerf("one"), createSerf("two"), createSerf("three")];
  const sent = userEvent(one, "jl", plain("join"));
  const event = { kind: "event", time: 1, name: "jl", payload: plain("join") };
  assert.deepEqual(receive(two, sent), [{ kind: "event", event }]);
  assert.deepEqual(receive(two, sent), []);
  assert.deepEqual(
    delegateOf(two)
      .takeBroadcasts(2, 1000)
      .map((part) => Buffer.from(part)),
    [Buffer.from(sent)],
  );
  const state = delegateOf(two).localState(false);
  assert.deepEqual(receiveState(three, state), [{ kind: "event", event }]);
  assert.deepEqual(receive(three, sent), []);
  // The next event has a later time than all events that were received.
  assert.deepEqual(decodeSerf(userEvent(three, "jl", plain("leave"))), { ...event, time: 2, payload: plain("leave") });
  for (let i = 0; i < 1000; i++) userEvent(one, `event ${i}`, plain(""));
  assert.equal(one.events.size, 512);
  receive(two, userEvent(one, "newest", plain("")));
  assert.deepEqual(receive(two, encodeSerf({ kind: "event", time: 2, name: "old", payload: plain("") })), []);
});

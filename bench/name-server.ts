// name-server.ts ADDRESS: a name server that answers every question with 192.0.2.1 (RFC 1035 s4.1), as cheaply as possible.
import { createSocket } from "node:dgram";

const headerBytes = 12;
/** A pointer to the question's name, type A, class IN, 60 s to live, and the address. */
const record = Buffer.from("c00c000100010000003c0004c0000201", "hex");

const socket = createSocket("udp4");
socket.on("message", (query, { address, port }) => {
  // The name ends with a zero, and its type and class follow.
  const answer = Buffer.concat([query.subarray(0, query.indexOf(0, headerBytes) + 5), record]);
  // A response without error, with one question and one answer.
  answer.write("81800001000100000000", 2, "hex");
  socket.send(answer, port, address);
});
socket.bind(53, process.argv[2]);

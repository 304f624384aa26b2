// servers-child.ts ADDRESS [NAME=IPV4...]: a web server on port 5000, and a name server at ADDRESS if there are names.
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:http";
import packet from "dns-packet";

const [address, ...pairs] = process.argv.slice(2);
const records = new Map(pairs.map((pair) => [pair.split("=")[0], pair.split("=")[1]]));

function decode(bytes: Buffer): packet.Packet {
  try {
    return packet.decode(bytes);
  } catch {
    // With the "search ." of systemd-resolved, musl 1.2.3 sends malformed names.
    return { id: bytes.readUInt16BE() };
  }
}

if (records.size > 0) {
  const socket = createSocket("udp4", (bytes, from) => {
    const { id, questions = [] } = decode(bytes);
    const { name = "", type } = questions[0] ?? {};
    const data = records.get(name);
    const answers = data !== undefined && type === "A" ? [{ type, name, ttl: 60, data }] : [];
    const flags = data === undefined ? 0x8183 : 0x8180;
    socket.send(packet.encode({ type: "response", id, flags, questions, answers }), from.port, from.address);
  });
  await once(socket.bind(53, address), "listening");
}
await once(createServer((_, response) => response.end(Buffer.alloc(100_000))).listen(5000), "listening");
process.stdout.write("listening\n");

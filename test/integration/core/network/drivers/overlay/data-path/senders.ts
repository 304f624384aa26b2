// The ways in which a process can send a datagram. Each sends it twice.
import { command, succeeds } from "../../../../../../support/lab.ts";

export interface Datagram {
  readonly address: string;
  readonly port: number;
  readonly data: Buffer;
}

const beginning = `import os, socket, struct, sys
address, port, data, source = sys.argv[1], int(sys.argv[2]), bytes.fromhex(sys.argv[3]), sys.argv[4]
family = socket.AF_INET6 if ":" in address else socket.AF_INET
udp = struct.pack("!4H", 50000, port, 8 + len(data), 0) + data
def send(s, payload, port=port):
    s.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    try: s.sendto(payload, (address, port))
    except PermissionError: pass
def ipv4(payload, id, fragment=0):
    ends = socket.inet_aton(source) + socket.inet_aton(address)
    return struct.pack("!BBHHHBBH", 0x45, 0, 20 + len(payload), id, fragment, 64, 17, 0) + ends + payload
`;

const asNobody = "os.setuid(65534); s = socket.socket(family, socket.SOCK_DGRAM)";

const programs = {
  "a user's socket": `${asNobody}
for _ in range(2): send(s, data)`,

  "segments behind one of another VNI": `${asNobody}
UDP_SEGMENT = 103
s.setsockopt(socket.SOL_UDP, UDP_SEGMENT, len(data))
send(s, data[:4] + bytes([0, 0, 42]) + data[7:] + data + data)`,

  "a socket with another source": `s = socket.socket(family, socket.SOCK_DGRAM)
IP_TRANSPARENT = 19
s.setsockopt(socket.SOL_IP, IP_TRANSPARENT, 1); s.bind((source, 0))
for _ in range(2): send(s, data)`,

  "a raw socket": `s = socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_RAW)
for id in (1, 2): send(s, ipv4(udp, id), 0)`,

  "fragments that end before the VNI": `s = socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_RAW)
IP_NODEFRAG = 22
s.setsockopt(socket.SOL_IP, IP_NODEFRAG, 1)
for id in (os.getpid() % 60000 + 1, os.getpid() % 60000 + 2):
    send(s, ipv4(udp[:8], id, 0x2000), 0); send(s, ipv4(udp[8:], id, 1), 0)`,
} as const;

export type Way = keyof typeof programs;

export async function sendTwice(
  { namespace, way, source = "" }: { readonly namespace: string; readonly way: Way; readonly source?: string },
  { address, port, data }: Datagram,
): Promise<void> {
  const words = ["python3", "-Sc", beginning + programs[way], address, `${port}`, data.toString("hex"), source];
  await succeeds(way, () => command(["nsenter", `--net=${namespace}`, ...words]));
}

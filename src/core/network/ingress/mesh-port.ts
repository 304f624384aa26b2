import type { ServicePort } from "../model/model.ts";

/** The key of a published port, on the host and in the sandbox. */
export type MeshPort = Pick<ServicePort, "protocol" | "publishedPort">;

export function portKey({ protocol, publishedPort }: MeshPort): string {
  return `${protocol} ${publishedPort}`;
}

export function portOfKey(key: string): MeshPort {
  const [protocol, number] = key.split(" ");
  return { protocol: protocol === "udp" || protocol === "sctp" ? protocol : "tcp", publishedPort: Number(number) };
}

// Work on published ports is divided into blocks of consecutive numbers, so that a change costs only its own block.

/** A pass over so many ports holds the main thread for some ten milliseconds. */
export const portsPerBlock = 256;

export function firstInBlock(port: number): number {
  return port - (port % portsPerBlock);
}

/** The name of a port's block: 10001/udp is in `udp 9984`. */
export function blockOf(protocol: string, port: number): string {
  return `${protocol} ${firstInBlock(port)}`;
}

import { EventEmitter, once } from "node:events";
import { createServer } from "node:http";
import { decode, encode } from "dns-packet";
import { nameServer, ports } from "./layout.ts";
import { bind, type LocalEnd, openUdp } from "./sockets.ts";

/** Each probe has a UUID. It is the path of a request, the beginning of a datagram, or the first label of a name. */
const idLength = 36;

/** This follows the id in a datagram to a group. For the rules, an answer to that would be a new connection. */
export const noAnswer = "!";

/** The servers of one combination. They note the source of all that arrives, even if no answer gets back. */
export class Servers implements Disposable {
  readonly #sockets = new DisposableStack();
  readonly #sources = new Map<string, Set<string>>();
  readonly #arrivals = new EventEmitter().setMaxListeners(0);

  sourcesOf(probeId: string): readonly string[] {
    return [...(this.#sources.get(probeId) ?? [])];
  }

  async arrivalOf(probeId: string, signal: AbortSignal): Promise<void> {
    await once(this.#arrivals, probeId, { signal });
  }

  /** Echoes datagrams and the bodies of HTTP requests on all `ports`. */
  echo({ namespace, address, group }: Omit<LocalEnd, "port"> & { readonly group?: string | undefined }): void {
    for (const port of Object.values(ports)) {
      this.#echoHttp({ namespace, address, port });
      const socket = this.#sockets.adopt(openUdp({ namespace, address, port }), (one) => one.close());
      if (group !== undefined) socket.addMembership(group);
      socket.on("message", (message, from) => {
        this.#note(message.toString("latin1", 0, idLength), from.address);
        if (message[idLength] !== noAnswer.charCodeAt(0)) socket.send(message, from.port, from.address, () => {});
      });
    }
  }

  /** Answers every query at `nameServer` with one address. */
  serveNames(namespace: string, data: string): void {
    const socket = this.#sockets.adopt(openUdp({ namespace, address: nameServer, port: 53 }), (one) => one.close());
    socket.on("message", (message, from) => {
      const { id, questions = [] } = decode(message);
      for (const { name } of questions) this.#note(name.slice(0, idLength), from.address);
      const answers = questions.map(({ name }) => ({ type: "A", name, ttl: 0, data }) as const);
      socket.send(encode({ type: "response", id, questions, answers }), from.port, from.address, () => {});
    });
  }

  [Symbol.dispose](): void {
    this.#sockets.dispose();
  }

  #echoHttp(local: LocalEnd): void {
    const server = createServer({ requestTimeout: 0 }, (request, response) => {
      const { url = "", headers, socket } = request;
      this.#note(url.slice(1), String(headers["x-forwarded-for"] ?? socket.remoteAddress));
      request.pipe(response);
    });
    server.listen({ fd: bind("tcp", local) });
    this.#sockets.defer(() => server.close().closeAllConnections());
  }

  #note(probeId: string, source: string): void {
    this.#sources.set(probeId, new Set([...this.sourcesOf(probeId), source]));
    this.#arrivals.emit(probeId);
  }
}

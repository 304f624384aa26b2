// Loaded into weftd by older-nft.test.ts. It works round faults of libnftables 0.9.8 that 1.0.2 does not have.
import koffi from "koffi";

/**
 * 0.9.8 has other words for a map to an address and a port. Two things that it lacks are left out, because the test does
 * not need them: ports that are published at one address, and the fallback port of tunnels.
 */
function inOlderWords(script: string): string {
  return script
    .replace(/^.*(map @?(addressed|limitedTo|learntLimitedTo)\b|dnat to :).*$/gm, "")
    .replace(/dnat (ip6?) to (?=meta l4proto \. th dport map)/g, "meta l4proto { tcp, udp } dnat $1 addr . port to ");
}

/** 0.9.8 lists the mesh's IPv6 prefix with a wrong length. weftd would then fail to keep its tables' elements in a restart. */
function withTruePrefix(listing: string | null): string | undefined {
  return listing?.replaceAll("ip6 . fd77:6566:7400::/64", "ip6 . fd77:6566:7400::/48");
}

const { load } = koffi;
koffi.load = (path) => {
  const library = load(path);
  const func = (prototype: string) => {
    const native = library.func(prototype);
    if (prototype.includes(" nft_run_cmd_from_buffer(")) {
      const run = (context: unknown, script: string) => native(context, inOlderWords(script));
      const runAside = (context: unknown, script: string, done: () => void) =>
        native.async(context, inOlderWords(script), done);
      return Object.assign(run, { async: runAside });
    }
    if (prototype.includes("nft_ctx_get_output_buffer(")) return (context: unknown) => withTruePrefix(native(context));
    if (!prototype.includes(" nft_ctx_free(")) return native;
    // This frees a table that all contexts share. A new context allocates it again, and with the flag 1 has no socket.
    const create = library.func("void *nft_ctx_new(uint32_t flags)");
    return (context: unknown) => {
      native(context);
      create(1);
    };
  };
  return path?.startsWith("libnftables") ? Object.create(library, { func: { value: func } }) : library;
};

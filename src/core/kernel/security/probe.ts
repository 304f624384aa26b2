import { randomInt } from "node:crypto";
import { type IpAddress, type IpFamily, parseIp } from "../../../lib/base/ip.ts";
import { unless } from "../../../lib/base/missing.ts";
import { Secret } from "../../../lib/base/secret.ts";
import { isFeatureDisabled } from "../disabled-features.ts";
import { errno } from "../ffi/errno.ts";
import { isNotFound, KernelError } from "../kernel.ts";
import type { XfrmPolicy, XfrmState } from "../model.ts";
import type { MessageBuilder } from "../netlink/codec.ts";
import type { NetlinkSocket } from "../netlink/socket.ts";
import { deletePolicy, putPolicy } from "../netlink/xfrm-policy.ts";
import { cipherName, deleteState, newNullState, newState } from "../netlink/xfrm-state.ts";

/** The parts of the kernel to try. */
export interface SecurityProbe {
  /** @throws {KernelError} */
  readonly open: () => NetlinkSocket;
  /** nft's error for a script, which is not applied; undefined if it is fine. */
  readonly check: (script: string) => string | undefined;
  readonly family: IpFamily;
}

/** How often to try again with another SPI if one is taken. */
const maxAttempts = 3;

/** Why the kernel cannot encrypt, in words for users; undefined if it can. Leaves nothing behind. */
export function findSecurityProblem({ open, check, family }: SecurityProbe): string | undefined {
  if (isFeatureDisabled("esp"))
    return explainKernelRefusal({ tried: "state", family, errno: errno.EPROTONOSUPPORT, text: "WEFT_WITHOUT" });
  const [source, destination] = trialAddresses[family];
  let socket: NetlinkSocket;
  try {
    socket = open();
  } catch (error) {
    return explain(error, { tried: "socket", family });
  }
  try {
    tryState(socket, { source, destination });
  } catch (error) {
    return explain(error, { tried: "state", family, hasEsp: hasEsp(socket, { source, destination }) });
  }
  try {
    const policy = { source, destination, ...trialPolicy };
    socket.request(trying, putPolicy(policy));
    remove(socket, deletePolicy(policy));
  } catch (error) {
    return explain(error, { tried: "policy", family });
  }
  if (check(trialTable(family, guardExpressions)) === undefined) return undefined;
  // Each expression is tried alone, to find the one that failed.
  for (const expression of guardExpressions) {
    const complaint = check(trialTable(family, [expression]));
    if (complaint !== undefined) return explainNftRefusal(expression, complaint);
  }
  return undefined;
}

const trying = "try to encrypt";

/** Addresses for documentation (RFC 5737, RFC 3849), which nobody uses. */
const trialAddresses: Readonly<Record<IpFamily, readonly [source: IpAddress, destination: IpAddress]>> = {
  4: [parseIp("192.0.2.1"), parseIp("192.0.2.2")],
  6: [parseIp("2001:db8::1"), parseIp("2001:db8::2")],
};

/** The mark and reqid are those of encrypted networks, so that a sweep finds leftovers of a killed process. */
const trialPolicy: Omit<XfrmPolicy, "source" | "destination"> = {
  portHostOrder: 9,
  mark: 0xd0c4e3,
  reqid: 0xd0c4e3,
  spi: 0x100,
};

type Ends = Pick<XfrmState, "source" | "destination">;

function tryState(socket: NetlinkSocket, ends: Ends): void {
  for (let attempt = 1; ; attempt++) {
    const spi = randomInt(0x100, 0xffffffff);
    const state = { ...ends, spi, reqid: trialPolicy.reqid, aeadKey: new Secret(new Uint8Array(20)) };
    try {
      socket.request(trying, newState(state));
      remove(socket, deleteState(state));
      return;
    } catch (error) {
      if (!(error instanceof KernelError) || error.errno !== errno.EEXIST || attempt === maxAttempts) throw error;
    }
  }
}

/** Another weftd may be sweeping at this moment. */
function remove(socket: NetlinkSocket, message: MessageBuilder): void {
  unless(isNotFound, () => socket.request(trying, message));
}

/** Whether ESP works with a cipher that does nothing; undefined if unknown. The kernel looks for the cipher first. */
function hasEsp(socket: NetlinkSocket, ends: Ends): boolean | undefined {
  const state = { ...ends, spi: randomInt(0x100, 0xffffffff), reqid: trialPolicy.reqid };
  try {
    socket.request(trying, newNullState(state));
    remove(socket, deleteState(state));
    return true;
  } catch (error) {
    if (!(error instanceof KernelError)) throw error;
    return error.errno === errno.EPROTONOSUPPORT ? false : undefined;
  }
}

/** The expressions that guards need to tell encrypted packets from others. */
const guardExpressions: readonly GuardExpression[] = [
  { hook: "filter hook postrouting priority 300", rule: "rt ipsec missing" },
  { hook: "filter hook input priority raw", rule: "meta secpath missing" },
  { hook: "filter hook input priority raw", rule: "ipsec in reqid 1" },
  { hook: "filter hook input priority raw", rule: "ipsec in spnum 1 reqid 1" },
  { hook: "route hook output priority mangle", rule: "meta mark 1" },
  { hook: "filter hook input priority raw", rule: "udp dport 4789 @th,96,24 1" },
];

interface GuardExpression {
  readonly hook: string;
  readonly rule: string;
}

function trialTable(family: IpFamily, expressions: readonly GuardExpression[]): string {
  const chains = expressions.map(({ hook, rule }, at) => `chain c${at} {\ntype ${hook}\n${rule} drop\n}`);
  return `table ${family === 4 ? "ip" : "ip6"} weft-trial {\n${chains.join("\n")}\n}`;
}

/** An attempt, and the kernel's response. */
export interface Refusal {
  readonly tried: "socket" | "state" | "policy";
  readonly family: IpFamily;
  readonly errno: number;
  /** The kernel's own words. */
  readonly text: string;
  /** If a cipher was refused: whether ESP itself exists. */
  readonly hasEsp?: boolean | undefined;
}

function explain(error: unknown, about: Omit<Refusal, "errno" | "text">): string {
  if (!(error instanceof KernelError)) throw error;
  const text = error.message.slice(error.step.length + 2);
  return explainKernelRefusal({ ...about, errno: error.errno, text });
}

/** Explains why the kernel refused. Pure. */
export function explainKernelRefusal(refusal: Refusal): string {
  const { tried, family, text } = refusal;
  const espModule = `esp${family}`;
  const noEsp = `the kernel has no ESP for IPv${family} (module ${espModule}, CONFIG_INET${family === 6 ? "6" : ""}_ESP)`;
  const noCipher = `the kernel has no ${cipherName} (modules gcm, ghash, ctr, aes, seqiv, echainiv)`;
  switch (refusal.errno) {
    case errno.EPERM:
    case errno.EACCES:
      return `this process may not set up IPsec: ${text}; it needs CAP_NET_ADMIN in the network namespace`;
    case errno.EPROTONOSUPPORT:
      if (tried === "socket") return "the kernel has no IPsec (module xfrm_user, CONFIG_XFRM_USER)";
      return tried === "state" ? noEsp : `the kernel refuses IPsec policies: ${text}`;
    case errno.EAFNOSUPPORT:
      return tried === "socket"
        ? "the kernel has no IPsec (module xfrm_user, CONFIG_XFRM_USER)"
        : `the kernel has no IPsec for IPv${family} (module xfrm${family}_tunnel, or IPv${family} is switched off): ${text}`;
    // The kernel answers ENOSYS if the cipher is unknown, and ENOENT if it cannot be assembled.
    case errno.ENOSYS:
    case errno.ENOENT:
      if (tried !== "state") break;
      if (refusal.hasEsp === false) return `${noEsp}, and ${noCipher.replace("the kernel has ", "")}`;
      return noCipher;
  }
  return `the kernel refuses ${tried === "socket" ? "to talk about IPsec" : `a trial IPsec ${tried}`}: ${text}`;
}

/** Explains why nft refused an expression. Pure. */
export function explainNftRefusal({ rule }: Pick<GuardExpression, "rule">, complaint: string): string {
  const [first = ""] = complaint.trim().split("\n");
  const modules = rule.startsWith("ipsec")
    ? "module nft_xfrm, CONFIG_NFT_XFRM"
    : "modules nf_tables and xfrm_user, CONFIG_XFRM";
  return `nftables cannot distinguish encrypted packets (${modules}): "${rule}" is refused: ${first}`;
}

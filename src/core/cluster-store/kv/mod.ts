/** The store that hosts share, whichever it is: Consul, or etcd with either of its APIs. */
export { FakeKv } from "./fake.ts";
export { type Kv, type KvEntry, KvError } from "./kv.ts";
export { openKv } from "./open.ts";
export { Swaps } from "./swaps.ts";

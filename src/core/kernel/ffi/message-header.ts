import koffi from "koffi";

const headerBytes = 56;
const iovBytes = 16;

/** Memory with a fixed address, because the header points to it. Only one call at a time may use it. */
export interface MessageHeader {
  readonly header: unknown;
  readonly headerView: DataView;
  readonly iov: DataView;
  readonly data: Uint8Array;
  readonly control: DataView;
}

/**
 * The argument of sendmsg(2) and recvmsg(2), with one buffer for data. It is never freed.
 *
 * struct msghdr (64 bit):  0 name   8 u32 its length   16 iov   24 u64 count   32 control   40 u64 its length
 * 48 i32 flags
 *
 * struct iovec:  0 base   8 u64 length
 */
export function allocateMessageHeader(dataBytes: number, controlBytes: number): MessageHeader {
  const sizes = [dataBytes, controlBytes, iovBytes, headerBytes];
  const [data, control, iov, header] = sizes.map((size) => koffi.alloc("uint8_t", size));
  const iovView = new DataView(koffi.view(iov, iovBytes));
  iovView.setBigUint64(0, koffi.address(data), true);
  iovView.setBigUint64(8, BigInt(dataBytes), true);
  const headerView = new DataView(koffi.view(header, headerBytes));
  for (let at = 0; at < headerBytes; at += 8) headerView.setBigUint64(at, 0n, true);
  headerView.setBigUint64(16, koffi.address(iov), true);
  headerView.setBigUint64(24, 1n, true);
  headerView.setBigUint64(32, koffi.address(control), true);
  return {
    header,
    headerView,
    iov: iovView,
    data: new Uint8Array(koffi.view(data, dataBytes)),
    control: new DataView(koffi.view(control, controlBytes)),
  };
}

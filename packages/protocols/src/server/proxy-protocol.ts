/**
 * The PROXY protocol, versions 1 and 2, by which a load balancer names the client before the client's first byte
 * (https://www.haproxy.org/download/3.2/doc/proxy-protocol.txt). The header is read before the connection is created,
 * so that limits apply to the client's address.
 */
import { BlockList, isIP, type Socket, SocketAddress } from "node:net";

/** Addresses that begin with the same bits. */
export interface Network {
  readonly address: string;
  readonly bits: number;
  readonly family: "ipv4" | "ipv6";
}

/** An address, or a network such as `10.0.0.0/8`; undefined: it is neither. */
export function parseNetwork(text: string): Network | undefined {
  const [, address = "", bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const family = familyOf(address);
  const most = family === "ipv4" ? 32 : 128;
  return family === undefined || Number(bits) > most ? undefined : { address, bits: Number(bits ?? most), family };
}

function familyOf(address: string): Network["family"] | undefined {
  const version = isIP(address);
  return version === 0 ? undefined : `ipv${version === 4 ? 4 : 6}`;
}

/** Balancers that are trusted: whoever else sends such a header could name any address. */
export class TrustedProxies {
  readonly #list: BlockList = new BlockList();

  /** @throws RangeError for what is no {@link Network} */
  constructor(names: readonly string[]) {
    for (const name of names) {
      const network = parseNetwork(name);
      if (network === undefined) throw new RangeError(`${JSON.stringify(name)} is not an address or network`);
      this.#list.addSubnet(network.address, network.bits, network.family);
    }
  }

  include({ remoteAddress = "" }: Socket): boolean {
    const family = familyOf(remoteAddress);
    return family !== undefined && this.#list.check(remoteAddress, family);
  }
}

/** The content of a PROXY header, and where the header ends. */
export interface ProxyHeader {
  readonly length: number;
  /** The client's address and port; undefined: the balancer speaks for itself, as in its health checks. */
  readonly client: string | undefined;
}

const SIGNATURE_1 = Buffer.from("PROXY ");
const SIGNATURE_2 = Buffer.from("\r\n\r\n\0\r\nQUIT\n");
/** Includes the line ending. */
const MAX_V1_LINE_BYTES = 107;
/** The part of a version 2 header before the addresses. */
const V2_PREFIX_BYTES = 16;

/** `incomplete`: more octets are needed. `malformed`: it is no such header. */
export function parseProxyHeader(octets: Buffer): ProxyHeader | "incomplete" | "malformed" {
  if (startsAs(SIGNATURE_1, octets)) return octets.length < SIGNATURE_1.length ? "incomplete" : parseLine(octets);
  if (startsAs(SIGNATURE_2, octets)) return octets.length < V2_PREFIX_BYTES ? "incomplete" : parseBinary(octets);
  return "malformed";
}

function startsAs(signature: Buffer, octets: Buffer): boolean {
  const known = Math.min(signature.length, octets.length);
  return signature.subarray(0, known).equals(octets.subarray(0, known));
}

/** `PROXY TCP4 192.0.2.1 198.51.100.1 50412 5672`: the client first. */
function parseLine(octets: Buffer): ProxyHeader | "incomplete" | "malformed" {
  const end = octets.subarray(0, MAX_V1_LINE_BYTES).indexOf("\r\n");
  if (end < 0) return octets.length < MAX_V1_LINE_BYTES ? "incomplete" : "malformed";
  const length = end + 2;
  const [, family, source = "", , port = ""] = octets.toString("latin1", 0, end).split(" ");
  if (family === "UNKNOWN") return { length, client: undefined };
  const isValid = isIP(source) !== 0 && family === `TCP${isIP(source)}` && /^\d{1,5}$/.test(port);
  return isValid ? { length, client: `${source}:${port}` } : "malformed";
}

/**
 * Version and command, family, length; then the client's address, the balancer's, their ports, and what else it tells.
 */
function parseBinary(octets: Buffer): ProxyHeader | "incomplete" | "malformed" {
  const [command, family] = octets.subarray(SIGNATURE_2.length);
  const length = V2_PREFIX_BYTES + octets.readUInt16BE(SIGNATURE_2.length + 2);
  if (command !== 0x20 && command !== 0x21) return "malformed";
  if (octets.length < length) return "incomplete";
  const addresses = octets.subarray(V2_PREFIX_BYTES, length);
  if (command === 0x21 && family === 0x11) {
    if (addresses.length < 12) return "malformed";
    return { length, client: `${addresses.subarray(0, 4).join(".")}:${addresses.readUInt16BE(8)}` };
  }
  if (command === 0x21 && family === 0x21) {
    if (addresses.length < 36) return "malformed";
    const groups = Array.from({ length: 8 }, (_, group) => addresses.readUInt16BE(group * 2).toString(16));
    const { address } = new SocketAddress({ address: groups.join(":"), family: "ipv6" });
    return { length, client: `${address}:${addresses.readUInt16BE(32)}` };
  }
  return { length, client: undefined };
}

/**
 * Reads the header from a socket that has no other reader yet, and leaves the following bytes unread. Undefined if the
 * socket closed first, as in a health check. Rejects if no header arrives within `timeout` milliseconds.
 */
export async function readProxyHeader(socket: Socket, timeout: number): Promise<ProxyHeader | undefined> {
  return await new Promise((resolve, reject) => {
    let octets = Buffer.alloc(0);
    const end = (): void => {
      clearTimeout(timer);
      socket.off("readable", read).off("close", closed);
    };
    const fail = (why: string): void => {
      end();
      reject(new Error(why));
    };
    const closed = (): void => {
      end();
      resolve(undefined);
    };
    const read = (): void => {
      const chunk: Buffer | null = socket.read();
      if (chunk === null) return;
      octets = Buffer.concat([octets, chunk]);
      const header = parseProxyHeader(octets);
      if (header === "incomplete") return;
      if (header === "malformed") {
        fail("the connection does not begin with a PROXY protocol header");
        return;
      }
      end();
      if (octets.length > header.length) socket.unshift(octets.subarray(header.length));
      resolve(header);
    };
    const timer = setTimeout(fail, timeout, "no PROXY protocol header arrived in time");
    socket.on("readable", read).on("close", closed);
  });
}

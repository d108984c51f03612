// The resource limits of one connection. Each is checked before memory is allocated. These are announced to the peer:
// max-frame-size, channel-max, handle-max, max-message-size, idle-time-out.

/** The limits on the resources that a peer may use. */
export interface Limits {
  /** Octets of a frame, ours and the peer's. */
  readonly frameSize: number;
  /** Octets of a frame before the connection is open: a login's token must fit (AMQP 5.3.1 itself allows 512). */
  readonly handshakeFrameSize: number;
  /** Octets up to and including the peer's open. Another 1 MiB may wait behind it until the host opens. */
  readonly handshakeOctets: number;
  /** Sessions of the connection. */
  readonly sessions: number;
  /** Links of the connection. */
  readonly links: number;
  /** Transfer frames that a peer may send on a session before it hears that more are welcome. */
  readonly incomingWindow: number;
  /** Unsettled deliveries of the connection, in each direction. */
  readonly unsettled: number;
  /** Octets of a message, where a receiver is given no limit of its own; 0: any. */
  readonly messageSize: number;
  /** Octets of messages of which a part has come, over all links of the connection. */
  readonly assembling: number;
  /** Milliseconds without a frame after which the peer should send an empty one; 0: it need not. */
  readonly idleTimeOut: number;
}

const KIB = 1024;

/** The limits of an {@link Engine} whose options change nothing. */
export const DEFAULT_LIMITS: Limits = {
  frameSize: 128 * KIB,
  handshakeFrameSize: 16 * KIB,
  handshakeOctets: 32 * KIB,
  sessions: 2048,
  links: 10_000,
  incomingWindow: 2048,
  unsettled: 65_536,
  messageSize: 128 * KIB * KIB,
  assembling: 256 * KIB * KIB,
  idleTimeOut: 60_000,
};

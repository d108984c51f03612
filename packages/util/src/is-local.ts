/** Whether a peer, as `address:port`, is this machine. */
export function isLocal(remote: string): boolean {
  return /^(::ffff:)?127\.|^::1:\d+$/.test(remote);
}

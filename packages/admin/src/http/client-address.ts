/** Where the client of an HTTP request is, for every port, route and WebSocket. */
import type { IncomingHttpHeaders } from "node:http";
import { isLocal } from "@amqp/util";

/**
 * A reverse proxy on this machine names its client in a header. The headers can only make a local peer a remote one, so
 * a client that forges them restricts itself. Limits and login delays must count by `peer`. Both it and the result are
 * `address:port`.
 */
export function clientAddress(peer: string, headers: IncomingHttpHeaders): string {
  if (!isLocal(peer)) return peer;
  const forwarded = [...(headers.forwarded ?? "").matchAll(/\bfor="?([^;,"]*)/gi)].map(([, node = ""]) => node);
  const listed = [headers["x-real-ip"], headers["x-forwarded-for"]].flatMap(
    (each) => each?.toString().split(",") ?? [],
  );
  const port = peer.slice(peer.lastIndexOf(":"));
  // A proxy appends its client to what that client sent.
  return (
    [...forwarded, ...listed].map((node) => addressOf(node.trim()) + port).findLast((each) => !isLocal(each)) ?? peer
  );
}

function addressOf(node: string): string {
  const address = node.replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, "$1$2");
  if (address === "localhost" || /^(0+:){7}0*1$/.test(address)) return "::1";
  return /^\d{1,3}(\.\d{1,3}){3}$|^[\da-f]*:[\da-f:.]+$/i.test(address) ? address : "unknown";
}

/**
 * The NATS client (3.5.0) removes all listeners from a socket that it closes. If a write has just failed, because the
 * server has closed first, Node.js reports that error a tick later, finds no listener and ends the process.
 */
import type { EventEmitter } from "node:events";
import type { NatsConnection } from "@nats-io/nats-core";

interface Protocol {
  readonly transport?: { readonly socket?: Partial<EventEmitter> };
  /** The client also calls it at the end of each handshake. */
  flushPending?(): void;
}

/** Keeps a listener for errors on the connection's present and later sockets. Returns the connection. */
export function ignoreLateErrors(connection: NatsConnection): NatsConnection {
  const { protocol } = connection as { readonly protocol?: Protocol };
  const flush = protocol?.flushPending;
  if (protocol === undefined || flush === undefined || Object.hasOwn(protocol, "flushPending")) return connection;
  keepErrorListener(protocol.transport?.socket);
  protocol.flushPending = (): void => {
    keepErrorListener(protocol.transport?.socket);
    flush.call(protocol);
  };
  return connection;
}

export function keepErrorListener(socket: Partial<EventEmitter> | undefined): void {
  const remove = socket?.removeAllListeners;
  if (socket === undefined || remove === undefined || Object.hasOwn(socket, "removeAllListeners")) return;
  socket.removeAllListeners = (...event) => remove.apply(socket, event).on("error", () => undefined);
}

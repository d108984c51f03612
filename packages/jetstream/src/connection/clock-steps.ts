/**
 * The NATS client (3.5.0) spaces its attempts to connect by the wall clock. After that clock has been set back, it does
 * not reconnect until the clock has reached the time of its last attempt again.
 */
import type { NatsConnection } from "@nats-io/nats-core";

interface Protocol {
  readonly servers?: { getServers?(): { lastConnect: number }[] };
  /** The client calls it before each attempt. */
  selectServer?(): unknown;
}

/** Moves the times of the connection's last attempts back with the clock, and keeps their order. */
export function followClockSteps(connection: NatsConnection): void {
  const { protocol } = connection as { readonly protocol?: Protocol };
  const select = protocol?.selectServer;
  if (protocol === undefined || select === undefined) return;
  protocol.selectServer = (): unknown => {
    const tried = (protocol.servers?.getServers?.() ?? []).filter(({ lastConnect }) => lastConnect !== 0);
    const step = Math.max(...tried.map(({ lastConnect }) => lastConnect)) - Date.now();
    if (step > 0) for (const server of tried) server.lastConnect -= step;
    return select.call(protocol);
  };
}

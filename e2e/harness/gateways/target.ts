// The broker under test: the gateway that all test files share, or the reference that AMQP_REFERENCE_URL names.
// The tests of a healthy broker ask here; the same test then states what either must do. A test leaves nothing behind, and
// looks at nothing but its own queues and exchanges.
import { afterAll, beforeAll, inject } from "vitest";
import { type BootedGateway, bootGateway } from "./booted.ts";
import { REFERENCE_URL } from "./reference.ts";

/** Where to connect. */
export interface Target {
  /** `amqp://guest:guest@host:port`, vhost `/`. */
  readonly url: string;
  readonly host: string;
  readonly port: number;
  /** The gateway's NATS server; a reference has none. */
  readonly natsUrl?: string;
}

let own: BootedGateway | undefined;

/**
 * Gives this test file a gateway of its own, for settings or for a look at the whole stream. A reference stays as it
 * is.
 */
export function ownTarget(env: Readonly<Record<string, string>> = {}): void {
  if (REFERENCE_URL !== undefined) return;
  beforeAll(async () => {
    own = await bootGateway({ env });
  });
  afterAll(async () => {
    await own?.stop();
    own = undefined;
  });
}

/** The target of this test file. */
export function target(): Target {
  const { url, natsUrl } = REFERENCE_URL === undefined ? (own ?? inject("gateway")) : { url: REFERENCE_URL };
  const { hostname, port } = new URL(url);
  const natsClient = natsUrl === undefined ? {} : { natsUrl };
  return { url, host: hostname, port: port === "" ? 5672 : Number(port), ...natsClient };
}

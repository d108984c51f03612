/**
 * Opens a virtual host for one NATS login. It shares its process's gateway, and publishes over the login's own
 * connection. The gateway's login pulls and acknowledges, after NATS has confirmed that this one may.
 */

import { Health, JetStreamListeners, type LocalVirtualHost } from "@amqp/core";
import { NatsPermissions } from "@amqp/core/nats";
import type { NatsPrincipal, Permissions } from "@amqp/core/ports";
import type { LoginVirtualHost, NatsPair } from "@amqp/protocols";
import type { Storage } from "./open-virtual-host.ts";

export interface LoginOptions {
  /** The virtual host of the gateway's own login. */
  readonly shared: LocalVirtualHost;
  readonly pair: NatsPair;
  readonly permissions: Permissions;
  readonly principal: NatsPrincipal;
  /** Called when the login no longer works. */
  invalid(): void;
}

export interface OpenLogin extends LoginVirtualHost {
  readonly virtualHost: LocalVirtualHost;
  /** Disconnects the login's clients. */
  end(reason: string): void;
}

/** The permissions that NATS gives a login on this storage. */
export function permissionsOf({ streamOptions, bucketName, virtualHost }: Storage, pair: NatsPair): NatsPermissions {
  const { stream, domain } = streamOptions;
  const timeoutMs = virtualHost.jetstream.outageTimeoutMs;
  return new NatsPermissions({ connection: pair.publishing, stream, bucket: bucketName, domain, timeoutMs });
}

export function openLogin(
  storage: Storage,
  { shared, pair, permissions, principal, invalid }: LoginOptions,
): OpenLogin {
  const { log, natsTimeout, jetstream: own } = storage.virtualHost;
  const listener = new JetStreamListeners();
  const health = new Health(log, natsTimeout);
  listener.join(health);
  const { publishing, delivering } = pair;
  const jetstream = own.forLogin({ publishing, delivering, api: storage.api }, listener);
  let end = (reason: string): void => {
    end = () => undefined;
    invalid();
    health.closing(reason);
  };
  const virtualHost = shared.forLogin({
    jetstream,
    health,
    permissions,
    principal,
    revoked: (subject) => end(`NATS does not permit this login to publish to '${subject}' any more`),
  });
  for (const connection of [publishing, delivering])
    void connection.closed().then(() => end("NATS has closed the connection of this login"));
  return {
    virtualHost,
    holdsTransient: false,
    end: (reason) => end(reason),
    close: async () => {
      end = () => undefined;
      await virtualHost.close();
      await jetstream.close();
    },
  };
}

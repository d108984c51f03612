/**
 * Opens a virtual host that publishes, pulls and acknowledges over the connections of one NATS login.
 *
 * It is an ordinary replica: its consumers and unsettled deliveries are counted and recovered like any other's. It never leads,
 * and has only the permissions of its login.
 */
import type { LoginVirtualHost, NatsPair } from "../auth/nats.ts";
import { JetStreamListeners } from "../core/host/health.ts";
import type { LocalVirtualHost } from "../core/host/local-virtual-host.ts";
import type { Permissions } from "../core/ports/jetstream.ts";
import type { NatsPrincipal } from "../core/ports/needs.ts";
import type { Namespace } from "../core/storage/namespace.ts";
import { NatsJetStream } from "../nats/jetstream.ts";
import { closeOnFailure, inNamespace, openVirtualHost, type Storage } from "./open-virtual-host.ts";

export interface LoginOptions {
  readonly pair: NatsPair;
  /** A connection of the gateway's own login. */
  readonly api: NatsPair["publishing"];
  readonly permissions: Permissions;
  readonly principal: NatsPrincipal;
  readonly namespace?: Namespace | undefined;
  /** Called when the login no longer works. */
  invalid(): void;
}

export interface OpenLogin extends LoginVirtualHost {
  readonly virtualHost: LocalVirtualHost;
  /** Disconnects the login's clients. */
  end(reason: string): void;
}

export async function openLogin(
  storage: Storage,
  { pair, api, permissions, principal, namespace, invalid }: LoginOptions,
): Promise<OpenLogin> {
  const listener = new JetStreamListeners();
  let end: (reason: string) => void = () => undefined;
  const jetstream = new NatsJetStream({
    publishing: pair.publishing,
    delivering: pair.delivering,
    api,
    ...storage.streamOptions,
    guardedBy: storage.virtualHost.jetstream,
    listener,
    denied: (subject) => end(`NATS does not permit this login to publish to '${subject}' any more`),
  });
  const virtualHost = {
    ...storage.virtualHost,
    jetstream,
    trim: undefined,
    listener,
    follows: true,
    permissions,
    principal,
  };
  const options =
    namespace === undefined
      ? { ...virtualHost, rpc: storage.rpc(), replies: storage.replies() }
      : inNamespace({ ...storage, virtualHost }, namespace);
  const own = await closeOnFailure(openVirtualHost(options), jetstream);
  end = (reason) => {
    end = () => undefined;
    invalid();
    own.health.closing(reason);
  };
  for (const connection of [pair.publishing, pair.delivering]) {
    void connection.closed().then(() => end("NATS has closed the connection of this login"));
  }
  return {
    virtualHost: own.virtualHost,
    holdsTransient: false,
    end: (reason) => end(reason),
    close: async () => {
      end = () => undefined;
      await own.close();
      await jetstream.close();
    },
  };
}

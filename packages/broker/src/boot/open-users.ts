/**
 * Composes logins by username and password. A user with every right in a virtual host shares the gateway's replica of it. Any other
 * user gets a replica on NATS connections that have only that user's permissions.
 */
import type { Authenticator } from "../auth/authenticator.ts";
import { keysOnly } from "../auth/keys.ts";
import type { LoginVirtualHost } from "../auth/nats.ts";
import { RefCounted } from "../auth/ref-counted.ts";
import { UsersAuthenticator } from "../auth/users/authenticator.ts";
import { UserStore, type Users } from "../auth/users/store.ts";
import { isUnrestricted, permittedSubjects, userPermissions } from "../auth/users/subjects.ts";
import type { User, UserPermission } from "../auth/users/user.ts";
import { JetStreamUnavailable } from "../core/jetstream.ts";
import type { LocalVirtualHost } from "../core/local-virtual-host.ts";
import { toNamespace } from "../core/namespace.ts";
import { BootError } from "../nats/api.ts";
import { AuthCallout } from "../nats/callout.ts";
import { NatsPermissions } from "../nats/permissions.ts";
import { openLogin } from "./open-login.ts";
import type { VirtualHosts } from "./open-management.ts";
import type { OpenTenant } from "./open-tenants.ts";
import { closeOnFailure, type Storage } from "./open-virtual-host.ts";
import type { CalloutOptions } from "./options.ts";

export interface UsersOptions {
  readonly storage: Storage;
  readonly root: LocalVirtualHost;
  readonly virtualHosts: VirtualHosts;
  readonly callout: CalloutOptions | undefined;
  readonly configured: readonly User[];
}

export interface OpenUsers {
  readonly authenticator: Authenticator;
  readonly users: Users;
  close(): Promise<void>;
}

/** Clients that connect for each message reuse their replica within this time. */
const LOGIN_LINGER_MS = 5_000;

export async function openUsers(options: UsersOptions): Promise<OpenUsers> {
  const { storage: sharedStorage, root, virtualHosts, callout, configured } = options;
  const { bucket, lost, log, visits } = sharedStorage.virtualHost;
  if (callout === undefined && visits !== true)
    throw new BootError("users need the option callout, or the embedded nats-server");
  const store = await UserStore.open(bucket, lost);
  if (callout === undefined || visits === true)
    return { authenticator: keysOnly(root), users: store, close: () => store.close() };
  await closeOnFailure(store.configure(configured), store);
  const tickets = new AuthCallout(sharedStorage.api, callout.issuerSeed, log);
  const logins = new RefCounted<LoginVirtualHost>(LOGIN_LINGER_MS);

  const openRestricted = async (
    user: string,
    permission: UserPermission,
    storage: Storage,
    invalid: () => void,
  ): Promise<LoginVirtualHost> => {
    const { stream, domain } = storage.streamOptions;
    const onSharedStream =
      permission.vhost === "/" || storage !== sharedStorage ? undefined : toNamespace(permission.vhost, root.profile);
    const namespace = storage.namespace ?? onSharedStream;
    const { token, revoke } = tickets.issue(user, permittedSubjects(permission, stream, storage.bucketName, namespace));
    const pair = await callout.dial({ kind: "token", token }).catch((error: unknown) => {
      revoke();
      throw new JetStreamUnavailable(`a user's connection to NATS failed: ${String(error)}`);
    });
    const close = (): Promise<void> => pair.close().finally(revoke);
    const checks = new NatsPermissions({ connection: pair.publishing, stream, bucket: storage.bucketName, domain });
    const permissions = await closeOnFailure(userPermissions(checks, namespace), { close });
    const opening = openLogin(storage, { pair, api: storage.api, permissions, namespace: onSharedStream, invalid });
    const login = await closeOnFailure(opening, { close });
    if (namespace === undefined) login.virtualHost.declared = root.declared;
    return { ...login, close: () => login.close().finally(close) };
  };

  const authenticator = new UsersAuthenticator(root, store, async (user, permission) => {
    // A restricted replica never leads, so the gateway's own stays open beside it.
    const shared = await virtualHosts.find(permission.vhost);
    if (shared === undefined || isUnrestricted(permission)) return shared;
    const key = JSON.stringify([user, permission]);
    const { storage = sharedStorage } = shared.resource as Partial<OpenTenant>;
    const opening = logins.use(key, () => openRestricted(user, permission, storage, () => logins.drop(key)));
    const own = await closeOnFailure(opening, { close: async () => shared.leave() });
    const leave = (): void => {
      own.leave();
      shared.leave();
    };
    return { resource: own.resource, leave };
  });
  const close = async (): Promise<void> => {
    await logins.close();
    tickets.close();
    await store.close();
  };
  return { authenticator, users: store, close };
}

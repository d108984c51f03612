/** The routes of the management API for users and permissions. `access.ts` reserves them for administrators. */
import { isDeepStrictEqual } from "node:util";
import { readUser, type User } from "@amqp/broker";
import {
  type BrokerManagement,
  describeUser,
  permissionIn,
  type Users,
  withoutTopicPermissions,
  withPermission,
  withTopicPermission,
} from "@amqp/broker/internal";
import { listPermissions, listTopicPermissions } from "../../../admin/users/definitions.ts";
import { type Answer, badRequest, NO_CONTENT, notFound, ok } from "../answer.ts";
import type { Body } from "../body.ts";
import { toList } from "../lists.ts";
import type { Session } from "../sessions.ts";

interface UsersRequest {
  readonly session: Session;
  readonly names: readonly string[];
  readonly query: URLSearchParams;
  readonly body: Body;
}

export interface UsersApi {
  readonly broker: Pick<BrokerManagement, "users">;
}

const CREATED: Answer = { status: 201 };

export const USER_ROUTES: Readonly<Record<string, (request: UsersRequest, api: UsersApi) => Promise<Answer>>> = {
  "GET users": async ({ query }, api) => ok(await toList((await all(api)).map(describeUser), query)),
  "GET users/without-permissions": async (_, api) =>
    ok((await all(api)).filter(({ permissions }) => permissions.length === 0).map(describeUser)),
  "POST users/bulk-delete": async ({ body: { users: names } }, api) => {
    if (!Array.isArray(names) || !names.every((name) => typeof name === "string"))
      throw badRequest("users must be a list of names");
    const configured = (await all(api)).find(({ name, isConfigured }) => isConfigured && names.includes(name));
    if (configured !== undefined) throw badRequest(`the gateway's settings define the user ${configured.name}`);
    for (const name of names) await storeOf(api).change(name, () => undefined);
    return NO_CONTENT;
  },
  "GET users/*": async ({ names: [name = ""] }, { broker }) => ok(describeUser(found(await broker.users?.find(name)))),
  "PUT users/*": async ({ names: [name = ""], body }, api) => {
    const before = await storeOf(api).change(name, (existing) => readUser(name, body, existing));
    return before === undefined ? CREATED : NO_CONTENT;
  },
  "DELETE users/*": async ({ names: [name = ""] }, api) => {
    found(await storeOf(api).change(name, () => undefined));
    return NO_CONTENT;
  },

  "GET permissions": async ({ session }, api) => ok(listPermissions(await all(api), await vhostsOf(session, api))),
  "GET users/*/permissions": async ({ session, names: [name = ""] }, api) =>
    ok(listPermissions([found(await api.broker.users?.find(name))], await vhostsOf(session, api))),
  "GET vhosts/*/permissions": async ({ session, names: [vhost = ""] }, api) => {
    await session.manage(vhost);
    return ok(listPermissions(await all(api), [vhost]));
  },
  "GET permissions/*/*": async ({ names: [vhost = "", name = ""] }, { broker }) =>
    ok({ user: name, ...found(permissionIn(found(await broker.users?.find(name)), vhost)) }),
  "PUT permissions/*/*": async ({ session, names: [vhost = "", name = ""], body }, api) => {
    const store = storeOf(api);
    await session.manage(vhost);
    const before = await store.change(name, (user) => {
      if (user === undefined) throw badRequest(`there is no user ${name}`);
      return withPermission(user, vhost, body);
    });
    return permissionIn(found(before), vhost) === undefined ? CREATED : NO_CONTENT;
  },
  "DELETE permissions/*/*": async ({ names: [vhost = "", name = ""] }, api) => {
    const before = await storeOf(api).change(name, (user) => withPermission(found(user), vhost, undefined));
    found(permissionIn(found(before), vhost));
    return NO_CONTENT;
  },

  "GET topic-permissions": async (_, api) => ok(listTopicPermissions(await all(api))),
  "GET users/*/topic-permissions": async ({ names: [name = ""] }, { broker }) =>
    ok(listTopicPermissions([found(await broker.users?.find(name))])),
  "GET vhosts/*/topic-permissions": async ({ session, names: [vhost = ""] }, api) => {
    await session.manage(vhost);
    return ok(listTopicPermissions(await all(api), [vhost]));
  },
  "GET topic-permissions/*/*": async ({ names: [vhost = "", name = ""] }, { broker }) => {
    const topics = listTopicPermissions([found(await broker.users?.find(name))], [vhost]);
    found(topics[0]);
    return ok(topics);
  },
  "PUT topic-permissions/*/*": async ({ session, names: [vhost = "", name = ""], body }, api) => {
    const store = storeOf(api);
    await session.manage(vhost);
    const before = await store.change(name, (user) => {
      if (user === undefined) throw badRequest(`there is no user ${name}`);
      return withTopicPermission(user, vhost, body);
    });
    return listTopicPermissions([found(before)], [vhost]).length === 0 ? CREATED : NO_CONTENT;
  },
  "DELETE topic-permissions/*/*": deleteTopicPermissions,
  "DELETE topic-permissions/*/*/*": deleteTopicPermissions,
};

async function deleteTopicPermissions(
  { names: [vhost = "", name = "", exchange] }: UsersRequest,
  api: UsersApi,
): Promise<Answer> {
  const before = await storeOf(api).change(name, (user) => withoutTopicPermissions(found(user), vhost, exchange));
  found(listTopicPermissions([found(before)], [vhost])[0]);
  return NO_CONTENT;
}

/** The creator of a virtual host gets every right in it. */
export async function grantCreator(api: UsersApi, { record }: Session, vhost: string): Promise<void> {
  if (record === undefined || record.isConfigured) return;
  await storeOf(api).change(
    record.name,
    (user) => user && withPermission(user, vhost, { configure: ".*", write: ".*", read: ".*" }),
  );
}

/** A later virtual host of the same name must not inherit permissions. */
export async function revokeAll(api: UsersApi, vhost: string): Promise<void> {
  const revoked = (user: User): User =>
    withoutTopicPermissions(user.isConfigured ? user : withPermission(user, vhost, undefined), vhost);
  for (const user of await all(api))
    if (!isDeepStrictEqual(revoked(user), user))
      await storeOf(api).change(user.name, (current) => current && revoked(current));
}

/** Includes virtual hosts that are named by a permission and do not exist yet. */
async function vhostsOf(session: Session, api: UsersApi): Promise<readonly string[]> {
  const granted = (await all(api)).flatMap(({ permissions }) => (permissions === "all" ? [] : permissions));
  return [...new Set([...(await session.virtualHosts()), ...granted.map(({ vhost }) => vhost)])];
}

/** Empty where users come from elsewhere, as in RabbitMQ. */
async function all({ broker }: UsersApi): Promise<readonly User[]> {
  return (await broker.users?.list()) ?? [];
}

function storeOf({ broker }: UsersApi): Users {
  if (broker.users !== undefined) return broker.users;
  throw badRequest("users are those of the token issuer or of NATS (AMQP_AUTH): change them there, or set AMQP_USER");
}

function found<T>(value: T | undefined): T {
  if (value === undefined) throw notFound();
  return value;
}

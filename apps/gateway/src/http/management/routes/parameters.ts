/** The routes of the management API for shovels, other runtime parameters and the cluster's name. */
import type { User } from "@amqp/broker";
import { isUnrestricted, type JsonObject, type Management, permissionIn } from "@amqp/broker/internal";
import { NO_FEDERATION } from "../../../admin/definitions/parameters.ts";
import { parseShovel, type Shovel, urisOf } from "../../../shovels/definition.ts";
import {
  describeShovel,
  findShovel,
  NEEDS_OWN_USERS,
  NEEDS_PROFILE,
  type Parameter,
  runsShovels,
  SHOVEL,
  shovelStates,
  storedShovels,
  toShovelParameter,
} from "../../../shovels/store.ts";
import { FILE_PARAMETERS, InvalidShovel } from "../../../shovels/uri.ts";
import { type Answer, badRequest, Failure, NO_CONTENT, notFound, ok, unlessRefused } from "../answer.ts";
import { text } from "../body.ts";
import { toList } from "../lists.ts";
import { nodesOf } from "../reports/nodes.ts";
import type { Handler } from "../request.ts";
import type { Session } from "../sessions.ts";

const CREATED: Answer = { status: 201 };
const CLUSTER_NAME = "cluster_name";

/** The virtual host `/`, with every change that another gateway has answered. */
async function currentRoot(session: Session): Promise<Management> {
  const root = await session.root();
  if (root.settings !== undefined) await root.sync();
  return root;
}

export function globalParameters({ settings }: Management): readonly Pick<Parameter, "name" | "value">[] {
  return (
    settings?.parameters?.filter(({ component }) => component === "").map(({ name, value }) => ({ name, value })) ?? []
  );
}

export async function clusterNameOf(session: Session, fallback: string): Promise<string> {
  const stored = globalParameters(await session.root()).find(({ name }) => name === CLUSTER_NAME)?.value;
  return typeof stored === "string" ? stored : fallback;
}

/** Keeps the items of one virtual host, or of all that the user may use. @throws Failure */
async function visible<T extends JsonObject>(
  session: Session,
  items: readonly T[],
  vhost: string | undefined,
): Promise<readonly T[]> {
  if (vhost !== undefined) await session.manage(vhost);
  const vhosts: readonly unknown[] = vhost === undefined ? await session.virtualHosts() : [vhost];
  return items.filter((item) => vhosts.includes(item.vhost));
}

const listParameters: Handler = async ({ session, names: [component = SHOVEL, vhost], query }) => {
  const all = component === SHOVEL ? storedShovels(await session.root()).map(describeShovel) : [];
  return ok(await toList(await visible(session, all, vhost), query));
};

async function listStates(session: Session, vhost: string | undefined): Promise<readonly JsonObject[]> {
  const states = await visible(session, await shovelStates(await session.root()), vhost);
  const node = states.length === 0 ? undefined : (await nodesOf(session, "/")).leader;
  return states.map((state) => ({ ...state, node }));
}

const shovels: Handler = async ({ session, names: [vhost], query }) =>
  ok(await toList(await listStates(session, vhost), query));

/** @throws Failure */
async function existing(session: Session, [component, vhost = "", name = ""]: readonly string[]): Promise<Parameter> {
  await session.manage(vhost);
  const found = component === SHOVEL ? findShovel(await currentRoot(session), vhost, name) : undefined;
  if (found === undefined) throw notFound();
  return found;
}

async function set(session: Session, parameter: Parameter): Promise<void> {
  unlessRefused(await (await session.root()).changeSettings({ part: "parameters", set: parameter }));
}

async function clear(session: Session, { component, vhost, name }: Omit<Parameter, "value">): Promise<Answer> {
  unlessRefused(await (await session.root()).changeSettings({ part: "parameters", clear: { component, vhost, name } }));
  return NO_CONTENT;
}

/** A shovel must not lend its author the gateway's files, or rights that the author lacks. @throws Failure */
function checkAuthor(author: User | undefined, shovel: Shovel): void {
  if (author === undefined || author.tags.includes("administrator")) return;
  for (const { host, user, vhost, query, shown } of urisOf(shovel)) {
    if (FILE_PARAMETERS.some((name) => name in query))
      throw new Failure(403, "not_authorised", "a URI that names files needs the tag administrator");
    if (host !== "" || user !== undefined) continue;
    const permission = permissionIn(author, vhost);
    if (permission && isUnrestricted(permission) && !author.topicPermissions?.some((each) => each.vhost === vhost))
      continue;
    const reason = `${shown} has every right in vhost ${vhost}, and ${author.name} has not: write amqp://USER:PASSWORD@/VHOST`;
    throw new Failure(403, "not_authorised", reason);
  }
}

export const PARAMETER_ROUTES: Readonly<Record<string, Handler>> = {
  "GET parameters": listParameters,
  "GET parameters/*": listParameters,
  "GET parameters/*/*": listParameters,
  "GET parameters/*/*/*": async ({ session, names }) => ok(describeShovel(await existing(session, names))),
  "PUT parameters/*/*/*": async ({ session, names: [component = "", vhost = "", name = ""], body }, { auth }) => {
    await session.manage(vhost);
    if (component !== SHOVEL)
      throw badRequest(
        `Validation failed: ${component.startsWith("federation") ? NO_FEDERATION : "the only component is shovel"}`,
      );
    if (!runsShovels(auth)) throw badRequest(NEEDS_OWN_USERS);
    const root = await currentRoot(session);
    if (root.settings === undefined) throw badRequest(NEEDS_PROFILE);
    const isNew = findShovel(root, vhost, name) === undefined;
    try {
      checkAuthor(session.record, parseShovel(body.value));
      await set(session, toShovelParameter(root, vhost, name, body.value));
    } catch (error) {
      throw error instanceof InvalidShovel ? badRequest(`Validation failed: ${error.message}`) : error;
    }
    return isNew ? CREATED : NO_CONTENT;
  },
  "DELETE parameters/*/*/*": async ({ session, names }) => clear(session, await existing(session, names)),

  "GET shovels": shovels,
  "GET shovels/*": shovels,
  "GET shovels/vhost/*/*": async ({ session, names: [vhost = "", name] }) => {
    const found = (await listStates(session, vhost)).find((each) => each.name === name);
    if (found === undefined) throw notFound();
    return ok(found);
  },
  "DELETE shovels/vhost/*/*": async ({ session, names }) => clear(session, await existing(session, [SHOVEL, ...names])),
  "DELETE shovels/vhost/*/*/restart": async ({ session, names }) => {
    await set(session, { ...(await existing(session, [SHOVEL, ...names])), restartedAt: Date.now() });
    return NO_CONTENT;
  },
  "GET federation-links": () => ok([]),
  "GET federation-links/*": () => ok([]),

  "GET global-parameters": async ({ session }) => ok(globalParameters(await session.root())),
  "GET global-parameters/*": async ({ session, names: [name] }) => {
    const found = globalParameters(await session.root()).find((each) => each.name === name);
    if (found === undefined) throw notFound();
    return ok(found);
  },
  "PUT global-parameters/*": async ({ session, names: [name = ""], body: { value } }) => {
    if (value === undefined) throw badRequest("value is missing");
    const isNew = !globalParameters(await session.root()).some((each) => each.name === name);
    await set(session, { component: "", vhost: "", name, value });
    return isNew ? CREATED : NO_CONTENT;
  },
  "DELETE global-parameters/*": async ({ session, names: [name = ""] }) => {
    if (!globalParameters(await session.root()).some((each) => each.name === name)) throw notFound();
    return await clear(session, { component: "", vhost: "", name });
  },
  "GET cluster-name": async ({ session }, { about }) => ok({ name: await clusterNameOf(session, about.clusterName) }),
  "PUT cluster-name": async ({ session, body }) => {
    await set(session, { component: "", vhost: "", name: CLUSTER_NAME, value: text(body, "name") });
    return NO_CONTENT;
  },
};

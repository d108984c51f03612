/** The routes of the management API for policies, virtual hosts and feature flags. */
import { limitIn, type Management, type PolicyKind, type SettingsChange } from "@amqp/broker/internal";
import { toMetadata, withInitialQueueType } from "../../../admin/definitions/settings.ts";
import { NO_VHOST_LIMITS } from "../../../admin/limits.ts";
import { type Answer, badRequest, NO_CONTENT, notFound, ok, unlessRefused } from "../answer.ts";
import { type Body, object, text } from "../body.ts";
import { ofEach } from "../reports/reports.ts";
import type { Api } from "../request.ts";
import type { Session } from "../sessions.ts";
import { grantCreator, revokeAll } from "./users.ts";

interface SettingsRequest {
  readonly session: Session;
  readonly names: readonly string[];
  readonly body: Body;
}

type Handler = (request: SettingsRequest, api: Api) => Promise<Answer>;

const CREATED: Answer = { status: 201 };
const FIXED_VHOSTS =
  "virtual hosts are named by AMQP_VHOSTS, the token issuer or NATS: change them there. With AMQP_PROFILE=rabbitmq and AMQP_AUTH=none or users they can be created";
/** NServiceBus requires `stream_queue` as a proof of RabbitMQ 3.10's quorum queues, and declares no stream. */
const FEATURE_FLAGS = ["quorum_queue", "stream_queue", "implicit_default_bindings", "virtual_host_metadata"];

function policyRoutes(path: string, part: PolicyKind): Readonly<Record<string, Handler>> {
  const list: Handler = async ({ session, names: [only] }) =>
    ok(
      await ofEach(
        session,
        only,
        ({ settings }, vhost) => settings?.[part].map((policy) => ({ vhost, ...policy })) ?? [],
      ),
    );
  const find = ({ settings }: Management, name: string): object | undefined =>
    settings?.[part].find((policy) => policy.name === name);
  return {
    [`GET ${path}`]: list,
    [`GET ${path}/*`]: list,
    [`GET ${path}/*/*`]: async ({ session, names: [vhost = "", name = ""] }) => {
      const policy = find(await session.manage(vhost), name);
      if (policy === undefined) throw notFound();
      return ok({ vhost, ...policy });
    },
    [`PUT ${path}/*/*`]: async ({ session, names: [vhost = "", name = ""], body }) => {
      const management = await session.manage(vhost);
      const isNew = find(management, name) === undefined;
      const put = {
        name,
        pattern: text(body, "pattern", management.settings === undefined ? "" : undefined),
        "apply-to": text(body, "apply-to", part === "policies" ? "all" : "queues"),
        priority: Number(body.priority ?? 0),
        definition: object(body, "definition"),
      };
      await change(management, { part, put });
      return isNew ? CREATED : NO_CONTENT;
    },
    [`DELETE ${path}/*/*`]: async ({ session, names: [vhost = "", name = ""] }) => {
      const management = await session.manage(vhost);
      if (find(management, name) === undefined) throw notFound();
      await change(management, { part, remove: name });
      return NO_CONTENT;
    },
  };
}

export const SETTINGS_ROUTES: Readonly<Record<string, Handler>> = {
  ...policyRoutes("policies", "policies"),
  ...policyRoutes("operator-policies", "operatorPolicies"),

  "GET feature-flags": async ({ session }) => {
    const names = (await session.manage("/")).settings === undefined ? [] : FEATURE_FLAGS;
    return ok(names.map((name) => ({ name, state: "enabled", stability: "required", provided_by: "rabbit" })));
  },

  "PUT feature-flags/*/enable": async ({ session, names: [name = ""] }) => {
    if ((await session.manage("/")).settings === undefined || !FEATURE_FLAGS.includes(name))
      throw badRequest(`there is no feature flag ${JSON.stringify(name)}`);
    return NO_CONTENT;
  },

  "PUT vhosts/*": async ({ session, names: [name = ""], body }, api) => {
    const root = await session.manage("/");
    const isNew = !["/", ...(await session.virtualHosts())].includes(name);
    if (root.settings === undefined || (isNew && api.auth !== "none" && api.auth !== "users"))
      throw badRequest(FIXED_VHOSTS);
    const merge = toMetadata(body);
    if (typeof merge === "string") throw badRequest(merge);
    if (isNew) await change(root, { part: "vhosts", add: name });
    const management = await session.manage(name).catch(async (error: unknown) => {
      if (isNew) await change(root, { part: "vhosts", remove: name });
      throw error;
    });
    const present = isNew ? undefined : management.settings?.metadata;
    await change(management, { part: "metadata", merge: withInitialQueueType(merge, present, root) });
    if (isNew) await grantCreator(api, session, name);
    return isNew ? CREATED : NO_CONTENT;
  },

  "DELETE vhosts/*": async ({ session, names: [name = ""] }, api) => {
    const root = await session.manage("/");
    if (root.settings === undefined) throw badRequest(FIXED_VHOSTS);
    // One whose stream could not be created is empty.
    const management = await session.manage(name).catch((error: unknown) => {
      if (limitIn(String(error)) === undefined) throw error;
    });
    if (!root.settings.vhosts.includes(name)) throw badRequest(FIXED_VHOSTS);
    await revokeAll(api, name);
    api.sampler.forget(name);
    // While it is listed, an interrupted deletion can be repeated. The second pass removes what reconnecting clients declared.
    if (management) await empty(management);
    await change(root, { part: "vhosts", remove: name });
    if (management) await empty(management);
    return NO_CONTENT;
  },
};

async function change(management: Management, wanted: SettingsChange): Promise<void> {
  unlessRefused(await management.changeSettings(wanted));
}

async function empty(management: Management): Promise<void> {
  const { inspector } = management;
  for (const { id } of (await inspector.connections()).items)
    await inspector.closeConnection(id, "the virtual host is deleted");
  // Exclusive queues end with their connections.
  for (const { name, exclusive } of (await management.queues({ allowUncounted: true })).items)
    if (!exclusive) unlessRefused(await management.deleteQueue(name));
  for (const { name } of management.exchanges())
    if (!name.startsWith("amq.")) unlessRefused(await management.deleteExchange(name));
  unlessRefused(await management.purgeDelayed());
  for (const part of ["policies", "operatorPolicies"] as const)
    for (const { name } of management.settings?.[part] ?? []) await change(management, { part, remove: name });
  await change(management, {
    part: "metadata",
    merge: { description: "", tags: [], defaultQueueType: "classic", ...NO_VHOST_LIMITS },
  });
}

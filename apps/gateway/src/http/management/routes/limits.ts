/** The routes of the management API for the limits of virtual hosts and users. */
import { fromVhostLimits, toVhostLimits, withUserLimits } from "../../../admin/limits.ts";
import { type Answer, badRequest, NO_CONTENT, notFound, ok, unlessRefused } from "../answer.ts";
import { ofEach } from "../reports/reports.ts";
import type { Api, ApiRequest, Handler } from "../request.ts";

const NO_LIMIT = -1;

const listVhostLimits: Handler = async ({ session, names: [only] }) =>
  ok(
    await ofEach(session, only, ({ settings }, vhost) => {
      const value = fromVhostLimits(settings?.metadata);
      return value === undefined ? [] : [{ vhost, value }];
    }),
  );

async function setVhostLimit({ session, names: [vhost = "", name = ""] }: ApiRequest, value: unknown): Promise<Answer> {
  const management = await session.manage(vhost);
  if (management.settings === undefined) throw badRequest("the limits of a virtual host need AMQP_PROFILE=rabbitmq");
  const merge = toVhostLimits([[name, value]]);
  if (typeof merge === "string") throw badRequest(merge);
  unlessRefused(await management.changeSettings({ part: "metadata", merge }));
  return NO_CONTENT;
}

const listUserLimits: Handler = async ({ names: [only] }, { broker }) => {
  const users = ((await broker.users?.list()) ?? []).filter(({ name }) => name === (only ?? name));
  if (only !== undefined && users.length === 0) throw notFound();
  return ok(users.flatMap(({ name, limits }) => (limits === undefined ? [] : [{ user: name, value: limits }])));
};

async function setUserLimit(
  { names: [user = "", name = ""] }: ApiRequest,
  { broker }: Api,
  value: unknown,
): Promise<Answer> {
  const before = await broker.users?.change(user, (existing) => existing && withUserLimits(existing, [[name, value]]));
  if (before === undefined) throw notFound(`there is no stored user ${JSON.stringify(user)}`);
  return NO_CONTENT;
}

export const LIMIT_ROUTES: Readonly<Record<string, Handler>> = {
  "GET vhost-limits": listVhostLimits,
  "GET vhost-limits/*": listVhostLimits,
  "PUT vhost-limits/*/*": (request) => setVhostLimit(request, request.body.value),
  "DELETE vhost-limits/*/*": (request) => setVhostLimit(request, NO_LIMIT),
  "GET user-limits": listUserLimits,
  "GET user-limits/*": listUserLimits,
  "PUT user-limits/*/*": (request, api) => setUserLimit(request, api, request.body.value),
  "DELETE user-limits/*/*": (request, api) => setUserLimit(request, api, NO_LIMIT),
};

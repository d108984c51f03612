/** The routes of the management API for the limits of virtual hosts and users. */

import * as v from "valibot";
import { fromVhostLimits, toVhostLimits, withUserLimits } from "../../../vhosts/limits.ts";
import { ADMIN, OBSERVER } from "../access.ts";
import { type Answer, badRequest, done, found, NO_CONTENT, notFound, ok } from "../answer.ts";
import { ofEach } from "../reports/reports.ts";
import type { Api } from "../request.ts";
import { type RequestTo, type Route, route } from "../route.ts";

const Limit = v.object({ value: v.number("a whole number") });
/** Without a body, it removes the limit. */
type Change<Path> = RequestTo<Path> & { readonly body?: v.InferOutput<typeof Limit> };

export const LIMIT_ROUTES: readonly Route[] = [
  route("GET vhost-limits/:vhost?", OBSERVER, async ({ session, vhost: only }) => {
    const limits = await ofEach(session, only, ({ settings }, vhost) => {
      const value = fromVhostLimits(settings?.metadata);
      return value === undefined ? [] : [{ vhost, value }];
    });
    return ok(limits);
  }),
  route("GET vhost-limits/:vhost/:name", ADMIN, ({ management, name }) =>
    showLimit(fromVhostLimits(management.settings?.metadata), name),
  ),
  route("PUT vhost-limits/:vhost/:name", ADMIN, { body: Limit, run: setVhostLimit }),
  route("DELETE vhost-limits/:vhost/:name", ADMIN, setVhostLimit),
  route("GET user-limits/:user?", ADMIN, async ({ user: only }, { broker }) => {
    const users = ((await broker.users?.list()) ?? []).filter(({ name }) => name === (only ?? name));
    if (only !== undefined && users.length === 0) throw notFound();
    return ok(users.flatMap(({ name, limits }) => (limits === undefined ? [] : [{ user: name, value: limits }])));
  }),
  route("GET user-limits/:user/:name", ADMIN, async ({ user, name }, { broker }) =>
    showLimit((await broker.users?.list())?.find((each) => each.name === user)?.limits, name),
  ),
  route("PUT user-limits/:user/:name", ADMIN, { body: Limit, run: setUserLimit }),
  route("DELETE user-limits/:user/:name", ADMIN, setUserLimit),
];

/** Shows one limit in the form of its PUT, whose conditions are checked against this answer. @throws Failure */
function showLimit(limits: object | undefined, name: string): Answer {
  const [, value] = found(Object.entries(limits ?? {}).find(([key]) => key === name));
  return ok({ value });
}

async function setVhostLimit({ management, name, body }: Change<":vhost/:name">): Promise<Answer> {
  if (management.settings === undefined) throw badRequest("the limits of a virtual host need AMQP_PROFILE=rabbitmq");
  const merge = toVhostLimits([[name, body?.value ?? -1]]);
  if (typeof merge === "string") throw badRequest(merge);
  return await done(management.changeSettings({ part: "metadata", merge }));
}

async function setUserLimit({ user, name, body }: Change<":user/:name">, { broker }: Api): Promise<Answer> {
  const value = body?.value ?? -1;
  const before = await broker.users?.change(user, (existing) => existing && withUserLimits(existing, [[name, value]]));
  if (before === undefined) throw notFound(`there is no stored user ${JSON.stringify(user)}`);
  return NO_CONTENT;
}

import { MEMBER, OBSERVER } from "../access.ts";
import { forbidden, NO_CONTENT } from "../answer.ts";
import { named } from "../lists.ts";
import { findConnection, listChannels, listConnections, listConsumers } from "../reports/connections.ts";
import { ofEach } from "../reports/reports.ts";
import type { Api } from "../request.ts";
import * as shown from "../responses.ts";
import { list, type Route, route } from "../route.ts";
import type { Session } from "../sessions.ts";

const DEFAULT_CLOSE_REASON = "Closed via management plugin";

export const CONNECTION_ROUTES: readonly Route[] = [
  list("GET connections", OBSERVER, ({ session }) => listConnections(session), shown.Connection),
  list(
    "GET vhosts/:vhost/connections",
    MEMBER,
    ({ session, vhost }) => listConnections(session, vhost),
    shown.Connection,
  ),
  route("GET connections/:name", OBSERVER, {
    returns: shown.Connection,
    run: async (request) => named(await listConnections(request.session, undefined, request.name), request),
  }),
  route("DELETE connections/:name", MEMBER, async ({ session, name, reason }, api) => {
    const [{ inspector }, { id, user }] = await findConnection(session, name);
    checkMayClose(session, api, user);
    await inspector.closeConnection(id, reason || DEFAULT_CLOSE_REASON);
    return NO_CONTENT;
  }),
  list(
    "GET connections/username/:name",
    OBSERVER,
    async ({ session, name }) => (await listConnections(session)).filter(({ user }) => user === name),
    shown.Connection,
  ),
  route("DELETE connections/username/:name", MEMBER, async ({ session, name, reason }, api) => {
    checkMayClose(session, api, name);
    await ofEach(session, undefined, async ({ inspector }) => {
      for (const { id, user } of (await inspector.connections()).items)
        if (user === name) await inspector.closeConnection(id, reason || DEFAULT_CLOSE_REASON);
      return [];
    });
    return NO_CONTENT;
  }),
  list(
    "GET connections/:name/channels",
    OBSERVER,
    async ({ session, name }) =>
      (await listChannels(session, undefined, name)).filter((each) => each.connection_details.name === name),
    shown.Channel,
  ),
  list("GET channels", OBSERVER, ({ session }) => listChannels(session), shown.Channel),
  list("GET vhosts/:vhost/channels", MEMBER, ({ session, vhost }) => listChannels(session, vhost), shown.Channel),
  route("GET channels/:name", OBSERVER, {
    returns: shown.Channel,
    run: async (request) => named(await listChannels(request.session, undefined, request.name), request),
  }),
  list("GET consumers/:vhost?", OBSERVER, ({ session, vhost }) => listConsumers(session, vhost), shown.Consumer),
];

/** @throws Failure */
function checkMayClose(session: Session, { auth }: Api, user: string): void {
  if (session.record?.tags.includes("administrator") === false && user !== session.user)
    throw forbidden("closing another user's connection needs the tag administrator");
  // NATS has no permission for this, and RabbitMQ lets only administrators close other users' connections.
  if (auth === "nats" && !session.isOperator && user !== session.user)
    throw forbidden(`this is a connection of ${user}: log in as that user, or end its login in NATS`);
}

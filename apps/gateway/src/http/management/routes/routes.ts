/**
 * The paths of the management API, each with what answers it. docs/operators/management.md lists them for users.
 *
 * `*` stands for a name, percent-encoded as one part of the path: the virtual host `/` is `%2F`.
 */

import { readFreeBytes } from "../../free-storage.ts";
import { badRequest, Failure, NO_CONTENT, notFound, ok } from "../answer.ts";
import { toItem, toList } from "../lists.ts";
import * as reports from "../reports/reports.ts";
import type { Api, ApiRequest, Handler } from "../request.ts";
import type { Session } from "../sessions.ts";
import { checkCertificates } from "./certificates.ts";
import { mayCheck, showCheck } from "./check.ts";
import { readDefinitions, writeDefinitions } from "./definitions.ts";
import { DELAYED_ROUTES } from "./delayed.ts";
import { LIMIT_ROUTES } from "./limits.ts";
import { messageRoutes } from "./messages.ts";
import * as operations from "./operations.ts";
import { exchangeNamed } from "./operations.ts";
import { clusterNameOf, PARAMETER_ROUTES } from "./parameters.ts";
import { SERVICE_BUS_ROUTES, serviceBusDenial } from "./servicebus.ts";
import { SETTINGS_ROUTES } from "./settings.ts";
import { maySeeStorage, showStorage } from "./storage.ts";
import { USER_ROUTES } from "./users.ts";

type Lister = (session: Session, vhost?: string) => Promise<readonly reports.Item[]>;

const list =
  (lister: Lister): Handler =>
  async ({ session, names: [vhost], query }) =>
    ok(await toList(await lister(session, vhost), query));

const listQueues: Handler = async ({ session, names: [vhost], query }, { sampler }) =>
  ok(await toList(await reports.listQueues(session, sampler, vhost, query), query, reports.agesOf(session)));

/** One of a list, by its name. */
const one =
  (lister: Lister): Handler =>
  async ({ session, names: [name], query }) => {
    const found = (await lister(session)).find((item) => item.name === name);
    if (found === undefined) throw notFound();
    return ok(toItem(found, query));
  };

/** @throws Failure */
function checkMayClose(session: Session, { auth }: Api, user: string): void {
  if (session.record?.tags.includes("administrator") === false && user !== session.user)
    throw new Failure(403, "not_authorised", "closing another user's connection needs the tag administrator");
  // NATS has no permission for this, and RabbitMQ lets only administrators close other users' connections.
  if (auth === "nats" && user !== session.user)
    throw new Failure(
      403,
      "not_authorised",
      `this is a connection of ${user}: log in as that user, or end its login in NATS`,
    );
}

/** Tenants do not see the storage that they share. */
const nodesOf =
  ({ auth, broker }: Api): Lister =>
  async (session) =>
    reports.listNodes(session, auth === "jwt" || auth === "nats" ? undefined : await readFreeBytes(broker));

const DEFAULT_CLOSE_REASON = "Closed via management plugin";

const healthy: Handler = async (_, { broker }) => {
  const problems = await broker.problems();
  if (problems.length === 0) return ok({ status: "ok" });
  return { status: 503, body: { status: "failed", reason: problems.join("; ") } };
};

const NO_LISTENER = { status: "failed", reason: "No active listener" };

const listensOn: Handler = ({ names: [text] }, { about: { listeners } }) => {
  const ports = listeners.map(({ port }) => port);
  const port = Number(text);
  if (!Number.isInteger(port)) throw badRequest("Invalid port");
  return ports.includes(port)
    ? ok({ status: "ok", port })
    : { status: 503, body: { ...NO_LISTENER, missing: port, ports } };
};

/** RabbitMQ's names for the protocols of the AMQP port. */
const AMQP = ["amqp", "amqp091", "amqp10"];

const speaks: Handler = ({ names: [protocol = ""] }, { about: { listeners } }) => {
  const protocols = listeners.map((listener) => listener.protocol);
  const wanted = AMQP.includes(protocol) ? "amqp" : protocol;
  return protocols.some((spoken) => spoken === wanted)
    ? ok({ status: "ok", protocol })
    : { status: 503, body: { ...NO_LISTENER, missing: protocol, protocols } };
};

const bindingsBetween = (request: ApiRequest): Promise<readonly reports.Item[]> => {
  const [vhost = "", exchange = "", queue = ""] = request.names;
  return reports.listBindings(request.session, vhost, { exchange: exchangeNamed(exchange), queue });
};

const exchangeBindingsBetween = ({
  session,
  names: [vhost = "", exchange = "", destination = ""],
}: ApiRequest): Promise<readonly reports.Item[]> => reports.listBindings(session, vhost, { exchange, destination });

const ROUTES: Readonly<Record<string, Handler>> = {
  "GET overview": async ({ session, query }, { rates, about }) => {
    const clusterName = await clusterNameOf(session, about.clusterName);
    return ok(toItem(await reports.overview(session, rates, { ...about, clusterName }), query));
  },
  "GET whoami": ({ session }) => ok({ name: session.user, tags: session.record?.tags ?? ["administrator"] }),
  "GET nodes": (request, api) => list(nodesOf(api))(request, api),
  "GET nodes/*": (request, api) => one(nodesOf(api))(request, api),

  "GET connections": list(reports.listConnections),
  "GET vhosts/*/connections": list(reports.listConnections),
  "GET connections/*": one(reports.listConnections),
  "DELETE connections/*": async ({ session, names: [name = ""], reason }, api) => {
    const [{ inspector }, { id, user }] = await reports.findConnection(session, name);
    checkMayClose(session, api, user);
    await inspector.closeConnection(id, reason || DEFAULT_CLOSE_REASON);
    return NO_CONTENT;
  },
  "GET connections/username/*": async ({ session, names: [name], query }) =>
    ok(
      await toList(
        (await reports.listConnections(session)).filter(({ user }) => user === name),
        query,
      ),
    ),
  "DELETE connections/username/*": async ({ session, names: [name = ""], reason }, api) => {
    checkMayClose(session, api, name);
    await reports.ofEach(session, undefined, async ({ inspector }) => {
      for (const { id, user } of (await inspector.connections()).items)
        if (user === name) await inspector.closeConnection(id, reason || DEFAULT_CLOSE_REASON);
      return [];
    });
    return NO_CONTENT;
  },
  "GET connections/*/channels": async ({ session, names: [name], query }) => {
    const channels = await reports.listChannels(session);
    return ok(
      await toList(
        channels.filter((each) => (each.connection_details as reports.Item).name === name),
        query,
      ),
    );
  },
  "GET channels": list(reports.listChannels),
  "GET vhosts/*/channels": list(reports.listChannels),
  "GET channels/*": one(reports.listChannels),
  "GET consumers": list(reports.listConsumers),
  "GET consumers/*": list(reports.listConsumers),

  "GET queues": listQueues,
  "GET queues/*": listQueues,
  "GET queues/*/*": async ({ session, names: [vhost = "", name = ""], query }, { sampler }) =>
    ok(toItem(await reports.showQueue(session, sampler, vhost, name, query), query)),
  "PUT queues/*/*": async ({ session, names: [vhost = "", name = ""], body }, { limits }) =>
    operations.declareQueue(await session.manage(vhost), name, body, limits),
  "DELETE queues/*/*": async ({ session, names: [vhost = "", name = ""], query }) =>
    operations.deleteQueue(await session.manage(vhost), name, query),
  "DELETE queues/*/*/contents": async ({ session, names: [vhost = "", name = ""] }) =>
    operations.purgeQueue(await session.manage(vhost), name),
  "POST queues/*/*/get": async ({ session, names: [vhost = "", name = ""], body }) =>
    operations.get(await session.manage(vhost), name, body),
  "GET queues/*/*/bindings": async ({ session, names: [vhost = "", name = ""], query }) =>
    ok(await toList(await reports.listBindings(session, vhost, { queue: name }), query)),
  // Not of RabbitMQ.
  ...messageRoutes("queues/*/*", async ({ session, names: [vhost = "", name = ""] }) =>
    (await session.manage(vhost)).explore(name),
  ),
  "GET queues/*/*/history": async ({ session, names: [vhost = "", name = ""] }, { sampler }) => {
    await reports.showQueue(session, sampler, vhost, name);
    return ok((await sampler.of(session, vhost)).samples(name));
  },

  "GET exchanges": list(reports.listExchanges),
  "GET exchanges/*": list(reports.listExchanges),
  "GET exchanges/*/*": async ({ session, names: [vhost = "", name = ""], query }) =>
    ok(toItem(await reports.showExchange(session, vhost, name), query)),
  "PUT exchanges/*/*": async ({ session, names: [vhost = "", name = ""], body }) =>
    operations.declareExchange(await session.manage(vhost), name, body),
  "DELETE exchanges/*/*": async ({ session, names: [vhost = "", name = ""], query }) =>
    operations.deleteExchange(await session.manage(vhost), name, query),
  "POST exchanges/*/*/publish": async ({ session, names: [vhost = "", name = ""], body }) =>
    operations.publish(await session.manage(vhost), exchangeNamed(name), body),
  "GET exchanges/*/*/bindings/source": async ({ session, names: [vhost = "", name = ""], query }) =>
    ok(await toList(await reports.listBindings(session, vhost, { exchange: exchangeNamed(name) }), query)),
  "GET exchanges/*/*/bindings/destination": async ({ session, names: [vhost = "", destination = ""], query }) =>
    ok(await toList(await reports.listBindings(session, vhost, { destination }), query)),
  // Not of RabbitMQ: where would this key go?
  "GET exchanges/*/*/route": async ({ session, names: [vhost = "", name = ""], query }) => {
    const { inspector } = await session.manage(vhost);
    const queues = await inspector.queuesFor(exchangeNamed(name), query.get("routing_key") ?? "");
    if (queues === undefined) throw notFound(`there is no exchange ${JSON.stringify(name)} in ${vhost}`);
    return ok({ queues });
  },

  "GET bindings": list((session) => reports.listBindings(session)),
  "GET bindings/*": list((session, vhost) => reports.listBindings(session, vhost)),
  "GET bindings/*/e/*/q/*": async (request) => ok(await toList(await bindingsBetween(request), request.query)),
  "POST bindings/*/e/*/q/*": async ({ session, names: [vhost = "", exchange = "", queue = ""], body }, { limits }) =>
    operations.bind(await session.manage(vhost), exchangeNamed(exchange), queue, body, limits),
  "GET bindings/*/e/*/q/*/*": async (request) => {
    const found = (await bindingsBetween(request)).find((each) => each.properties_key === request.names[3]);
    if (found === undefined) throw notFound();
    return ok(found);
  },
  "DELETE bindings/*/e/*/q/*/*": async ({ session, names: [vhost = "", exchange = "", queue = "", key = ""] }) =>
    operations.unbind(await session.manage(vhost), exchangeNamed(exchange), queue, key),
  "GET bindings/*/e/*/e/*": async (request) => ok(await toList(await exchangeBindingsBetween(request), request.query)),
  "POST bindings/*/e/*/e/*": async (
    { session, names: [vhost = "", source = "", destination = ""], body },
    { limits },
  ) =>
    operations.bindExchange(
      await session.manage(vhost),
      exchangeNamed(source),
      exchangeNamed(destination),
      body,
      limits,
    ),
  "GET bindings/*/e/*/e/*/*": async (request) => {
    const found = (await exchangeBindingsBetween(request)).find((each) => each.properties_key === request.names[3]);
    if (found === undefined) throw notFound();
    return ok(found);
  },
  "DELETE bindings/*/e/*/e/*/*": async ({ session, names: [vhost = "", source = "", destination = "", key = ""] }) =>
    operations.unbindExchange(await session.manage(vhost), source, destination, key),

  "GET definitions": ({ session }, api) => writeDefinitions(session, api),
  "GET definitions/*": ({ session, names: [vhost] }, api) => writeDefinitions(session, api, vhost),
  "POST definitions": readDefinitions,
  "POST definitions/*": readDefinitions,

  "GET vhosts": list((session) => reports.listVhosts(session)),
  "GET vhosts/*": one((session) => reports.listVhosts(session)),
  ...SETTINGS_ROUTES,
  ...USER_ROUTES,

  // Not of RabbitMQ.
  ...SERVICE_BUS_ROUTES,
  ...DELAYED_ROUTES,
  "GET storage": showStorage,
  "GET check": showCheck,
  "GET capabilities": async (request, api) => {
    const { session } = request;
    const [vhost = "/"] = session.record === undefined ? [] : await session.virtualHosts();
    const management = await session.manage(vhost).catch(() => undefined);
    return ok({
      read_only: api.isReadOnly,
      tags: session.record?.tags ?? ["administrator"],
      users: api.broker.users !== undefined,
      policies: management?.settings !== undefined,
      storage: maySeeStorage(request, api),
      check: mayCheck(request, api),
      // Without stored users the view stays, because its refusal says how to get access.
      servicebus:
        api.broker.serviceBus !== undefined &&
        (session.record === undefined || serviceBusDenial(request, api, true) === undefined),
    });
  },

  ...PARAMETER_ROUTES,
  ...LIMIT_ROUTES,

  "GET aliveness-test/*": async (request, api) => {
    await request.session.manage(request.names[0] ?? "");
    return healthy(request, api);
  },
  "GET healthchecks/node": healthy,
  "GET health/checks/alarms": healthy,
  "GET health/checks/local-alarms": healthy,
  "GET health/checks/virtual-hosts": healthy,
  "GET health/checks/is-in-service": healthy,
  "GET health/checks/ready-to-serve-clients": healthy,
  "GET health/checks/certificate-expiration/*/*": checkCertificates,
  "GET health/checks/port-listener/*": listensOn,
  "GET health/checks/protocol-listener/*": speaks,
  "GET health/checks/node-is-quorum-critical": healthy,
};

/** Every route, as `METHOD path`. */
export const ROUTE_NAMES: readonly string[] = Object.keys(ROUTES);

interface Route {
  readonly method: string;
  readonly parts: readonly string[];
  readonly handler: Handler;
}

const TABLE: readonly Route[] = Object.entries(ROUTES).map(([route, handler]) => {
  const [method = "", path = ""] = route.split(" ");
  return { method, parts: path.split("/"), handler };
});

/** Finds a request's handler and the names in its path. `path` is the part after `/api/`. @throws Failure */
export function findRoute(
  method: string,
  path: string,
): { readonly handler: Handler; readonly names: string[]; readonly route: string } {
  const parts = path.split("/");
  if (parts.at(-1) === "" && parts.length > 1) parts.pop();
  const fitting = TABLE.filter(
    (route) =>
      route.parts.length === parts.length && route.parts.every((part, at) => part === "*" || part === parts[at]),
  );
  // HEAD is GET without its body.
  const found = fitting.find((route) => route.method === (method === "HEAD" ? "GET" : method));
  if (found === undefined && fitting.length > 0) {
    const allowed = fitting.map((route) => route.method).join(", ");
    throw new Failure(405, "method_not_allowed", `use ${allowed}`);
  }
  if (found === undefined) throw notFound("Not Found: docs/operators/management.md lists what is served");
  try {
    const names = parts.filter((_, at) => found.parts[at] === "*").map(decodeURIComponent);
    return { handler: found.handler, names, route: `${found.method} ${found.parts.join("/")}` };
  } catch {
    throw badRequest("the path is not percent-encoded");
  }
}

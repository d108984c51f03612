/** The routes for queues, exchanges and bindings. Each change is the AMQP operation, with the same refusals. */

import type { Management } from "@amqp/protocols";
import * as v from "valibot";
import { deleteExchange, deleteQueue } from "../../../actions/deletions.ts";
import { parse, text } from "../../../input/fields.ts";
import { Binding, Content, Exchange, Queue } from "../../../input/objects.ts";
import { type LimitedKind, lackOfRoom } from "../../../vhosts/quota.ts";
import { type Access, MEMBER, USER, userWith } from "../access.ts";
import { type Answer, done, Failure, found, notFound, ok, stored, unlessRefused, withDeleted } from "../answer.ts";
import { parseBody } from "../body.ts";
import { toItem, toList } from "../lists.ts";
import {
  bindingsBetween,
  listBindings,
  listExchanges,
  propertiesKey,
  showExchange,
  toListedKey,
} from "../reports/exchanges.ts";
import { agesOf, listQueues as reportQueues, showQueue } from "../reports/queues.ts";
import type { Item } from "../reports/reports.ts";
import { exchangeNamed } from "../reports/reports.ts";
import type { Api, ApiRequest } from "../request.ts";
import * as shown from "../responses.ts";
import { ListOptions, list, listed, type RequestTo, type Route, route } from "../route.ts";

/** A condition that is not understood must not turn into an unconditional deletion. */
const condition = v.pipe(
  v.optional(text, "false"),
  v.check((value) => /^(true|false|1|0|)$/i.test(value), "true or false"),
  v.transform((value) => /true|1/i.test(value)),
);

export const TOPOLOGY_ROUTES: readonly Route[] = [
  route("GET queues/detailed", MEMBER, { options: ListOptions, returns: listed(shown.Queue), run: listQueues }),
  route("GET queues/:vhost?", MEMBER, { options: ListOptions, returns: listed(shown.Queue), run: listQueues }),
  route("GET queues/:vhost/:queue", MEMBER, {
    returns: shown.QueueDetails,
    run: async ({ session, management, vhost, queue, query }, { sampler }) => {
      const item = await showQueue(session, sampler, vhost, queue, query);
      return ok(toItem({ ...item, instance: management.inspector.idOf("queue", queue) }, query));
    },
  }),
  route("PUT queues/:vhost/:queue", userWith({ queue: "configure" }), {
    body: Queue,
    run: async ({ management, queue, body: { auto_delete: autoDelete, ...body } }, api) => {
      const isNew = (await management.queue(queue)) === undefined;
      checkRoom(management, api, "queues", () => isNew);
      unlessRefused(await management.declareQueue(queue, { ...body, autoDelete }));
      return stored(isNew);
    },
  }),
  route("DELETE queues/:vhost/:queue", USER, {
    options: conditions({ "if-unused": condition, "if-empty": condition }),
    run: async ({ management, queue, options: { "if-unused": ifUnused, "if-empty": ifEmpty } }) => {
      found(management.inspector.idOf("queue", queue) ?? (await management.queue(queue)));
      return withDeleted(found(unlessRefused(await deleteQueue(management, queue, { ifUnused, ifEmpty }))).total);
    },
  }),
  route("DELETE queues/:vhost/:queue/contents", USER, async ({ management, queue }) =>
    withDeleted(unlessRefused(await management.purgeQueue(queue)).messages),
  ),
  route("GET queues/:vhost/:queue/history", MEMBER, {
    summary: "Reports the depth and rates of the last hour",
    returns: shown.listOf(shown.Sample),
    run: async ({ session, vhost, queue }, { sampler }) => {
      await showQueue(session, sampler, vhost, queue);
      return ok((await sampler.of(session, vhost)).samples(queue));
    },
  }),

  list("GET exchanges/:vhost?", MEMBER, ({ session, vhost }) => listExchanges(session, vhost), shown.Exchange),
  route("GET exchanges/:vhost/:exchange", MEMBER, {
    returns: shown.Exchange,
    run: async ({ session, management, vhost, exchange, query }) => {
      const item = await showExchange(session, vhost, exchange);
      return ok(toItem({ ...item, instance: management.inspector.idOf("exchange", exchange) }, query));
    },
  }),
  route("PUT exchanges/:vhost/:exchange", userWith({ exchange: "configure" }), {
    body: Exchange,
    run: async ({ management, exchange, body: { auto_delete: autoDelete, ...body } }, api) => {
      const isNew = management.exchanges(exchange).length === 0;
      checkRoom(management, api, "exchanges", () => isNew);
      unlessRefused(await management.declareExchange(exchange, { ...body, autoDelete }));
      return stored(isNew);
    },
  }),
  route("DELETE exchanges/:vhost/:exchange", USER, {
    options: conditions({ "if-unused": condition }),
    run: async ({ management, exchange, options }) => {
      found(management.exchanges(exchange)[0]);
      return withDeleted(
        unlessRefused(await deleteExchange(management, exchange, { ifUnused: options["if-unused"] })).total,
      );
    },
  }),
  route("GET exchanges/:vhost/:exchange/route", MEMBER, {
    summary: "Lists the queues that a message with `routing_key` and the JSON `properties` would reach",
    returns: shown.Reached,
    options: v.object(v.entriesFromList(["routing_key", "properties"], v.optional(text, ""))),
    run: async ({ management, vhost, exchange, options }) => {
      const { properties } = parse(Content, {
        payload: "",
        properties: parseBody(Buffer.from(options.properties), { isFile: false }),
      });
      const queues = await management.queuesFor(exchangeNamed(exchange), options.routing_key, properties);
      if (queues === undefined) throw notFound(`there is no exchange ${JSON.stringify(exchange)} in ${vhost}`);
      return ok({ queues } satisfies shown.Reached);
    },
  }),

  list("GET bindings/:vhost?", MEMBER, listBindings, shown.Binding),
  list("GET queues/:vhost/:queue/bindings", MEMBER, listBindings, shown.Binding),
  list("GET exchanges/:vhost/:exchange/bindings/source", MEMBER, listBindings, shown.Binding),
  list("GET exchanges/:vhost/:destination/bindings/destination", MEMBER, listBindings, shown.Binding),
  // RabbitMQ names a missing right on the destination first.
  ...bindingRoutes("bindings/:vhost/e/:exchange/q/:queue", userWith({ queue: "write", exchange: "read" })),
  ...bindingRoutes("bindings/:vhost/e/:exchange/e/:destination", userWith({ destination: "write", exchange: "read" })),
];

async function listQueues(
  { session, vhost, query }: Pick<ApiRequest, "session" | "query"> & { readonly vhost?: string },
  { sampler }: Api,
): Promise<Answer> {
  const queues = (await reportQueues(session, sampler, vhost, query)).map((queue) => withAskedStats(queue, query));
  return ok(await toList(queues, query, agesOf(session, query)));
}

/** `disable_stats` leaves out the figures, and `enable_queue_totals` brings back the three counts of messages. */
function withAskedStats(queue: Item, query: URLSearchParams): Item {
  if (query.get("disable_stats") !== "true") return queue;
  const figures = query.get("enable_queue_totals") === "true" ? /^message(_stats|s.*_details)$/ : /^message/;
  return Object.fromEntries(Object.entries(queue).filter(([field]) => !figures.test(field)));
}

type BindingPath = `bindings/:vhost/e/:exchange/${"q/:queue" | "e/:destination"}`;

function bindingRoutes(path: BindingPath, toBind: Access): readonly Route[] {
  return [
    list(`GET ${path}`, MEMBER, listBindings, shown.Binding),
    route(`GET ${path}/:key`, MEMBER, async (request) =>
      ok(found((await listBindings(request)).find((each) => each.properties_key === toListedKey(request.key)))),
    ),
    route(`POST ${path}`, toBind, {
      body: Binding,
      audit: ["routing_key"],
      run: async (request, api) => {
        const key = propertiesKey(request.body.routing_key, request.body.arguments);
        checkRoom(request.management, api, "bindings", () => findBinding(request, key) === undefined);
        await changeBinding("bind", request, request.body);
        // Relative to the path of the request, whose last part is the destination.
        const location = ["queue" in request ? request.queue : request.destination, key].map(encodeURIComponent);
        return { status: 201, headers: { location: location.join("/") } };
      },
    }),
    route(`DELETE ${path}/:key`, USER, (request) =>
      changeBinding("unbind", request, found(findBinding(request, toListedKey(request.key)))),
    ),
  ];
}

type BindingFields = v.InferOutput<typeof Binding>;

function changeBinding(verb: "bind" | "unbind", ends: RequestTo<BindingPath>, fields: BindingFields): Promise<Answer> {
  const [source, rest] = [exchangeNamed(ends.exchange), { key: fields.routing_key, arguments: fields.arguments }];
  if ("queue" in ends) return done(ends.management[verb]({ exchange: source, queue: ends.queue, ...rest }));
  return done(ends.management[`${verb}Exchange`]({ source, destination: exchangeNamed(ends.destination), ...rest }));
}

function findBinding(ends: RequestTo<BindingPath>, key: string): BindingFields | undefined {
  return bindingsBetween(ends.management, ends).find((each) => propertiesKey(each.routing_key, each.arguments) === key);
}

/** A full virtual host still accepts the declarations that it has. @throws Failure */
function checkRoom(management: Management, { limits }: Api, kind: LimitedKind, isNew: () => boolean): void {
  const lack = lackOfRoom(management, limits, kind, 1);
  if (lack !== undefined && isNew()) throw new Failure(400, "resource_error", lack);
}

/** A misspelled condition would make the deletion unconditional. Other parameters are ignored, as in RabbitMQ. */
function conditions<Entries extends v.ObjectEntries>(
  entries: Entries,
): v.GenericSchema<unknown, v.InferOutput<v.LooseObjectSchema<Entries, undefined>>> {
  const isKnown = (key: string): boolean => Object.hasOwn(entries, key) || !/^if/i.test(key) || key === "if-empty";
  return v.pipe(
    v.looseObject(entries),
    v.check(
      (query) => Object.keys(query).every(isKnown),
      `has an unknown condition; use ${Object.keys(entries).join(" or ")}`,
    ),
  );
}

/** The route that searches the latest discarded messages. */
import * as v from "valibot";
import { DISCARD_REASONS, discardToJson } from "../../../health/discard-json.ts";
import { integer, oneOf, only, text } from "../../../input/fields.ts";
import { ADMIN, denialOf, USER } from "../access.ts";
import { badRequest, ok } from "../answer.ts";
import { exchangeNamed, ofEach } from "../reports/reports.ts";
import * as shown from "../responses.ts";
import { type Route, route } from "../route.ts";
import { SERVICE_BUS_ADMIN } from "./servicebus.ts";

const KINDS = ["queue", "exchange", "entity"] as const;

export const DISCARD_ROUTE: Route = route("GET discards/:vhost?", USER, {
  summary: "Searches the latest discarded messages that the user may read",
  returns: shown.listOf(shown.Discard),
  options: only({
    ...v.entriesFromList([...KINDS, "search", "message_id", "routing_key"], v.optional(text)),
    reason: v.optional(oneOf(...DISCARD_REASONS)),
    count: v.optional(integer(1, 1_000), 100),
  }),
  run: async (request, api) => {
    const { options } = request;
    const [place, other] = KINDS.flatMap((kind) => {
      const name = options[kind];
      return name === undefined ? [] : { kind, name: kind === "exchange" ? exchangeNamed(name) : name };
    });
    if (other !== undefined) throw badRequest("give only one of queue, exchange and entity");
    const { search, reason, count, message_id: messageId, routing_key: routingKey } = options;
    const withEntities = denialOf(SERVICE_BUS_ADMIN, request, api) === undefined;
    // NATS logins have no tags, so none of them counts as an administrator here.
    const withExclusive = api.auth !== "nats" && denialOf(ADMIN, request, api) === undefined;
    const all: readonly shown.Discard[] = await ofEach(request.session, request.vhost, async (management, vhost) => {
      const { items } = await management.discards(
        { place, search, reason, count, messageId, routingKey, withExclusive },
        withEntities,
      );
      return items.map(({ publisher, ...report }) =>
        discardToJson(request.session.maySee(publisher?.user) ? { ...report, publisher } : report, vhost),
      );
    });
    return ok(all.toSorted((a, b) => b.time - a.time).slice(0, count));
  },
});

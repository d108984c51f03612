/** The routes that search the latest discarded messages. */
import * as v from "valibot";
import { DISCARD_REASONS, discardToJson } from "../../../health/discard-json.ts";
import { integer, oneOf, only, text } from "../../../input/fields.ts";
import { ADMIN, denialOf, USER } from "../access.ts";
import { badRequest, ok } from "../answer.ts";
import { groupDiscards } from "../reports/groups.ts";
import { exchangeNamed, ofEach } from "../reports/reports.ts";
import type { Api } from "../request.ts";
import * as shown from "../responses.ts";
import { type RequestTo, type Route, route } from "../route.ts";
import { SERVICE_BUS_ADMIN } from "./servicebus.ts";

const KINDS = ["queue", "exchange", "entity"] as const;

const Options = only({
  ...v.entriesFromList([...KINDS, "search", "message_id", "routing_key"], v.optional(text)),
  reason: v.optional(oneOf(...DISCARD_REASONS)),
  count: v.optional(integer(1, 1_000), 100),
});

export const DISCARD_ROUTES: readonly Route[] = [
  route("GET discards/:vhost?", USER, {
    summary: "Searches the latest discarded messages that the user may read",
    returns: shown.listOf(shown.Discard),
    options: Options,
    run: async (request, api) => {
      const { count } = request.options;
      return ok((await readDiscards(request, api, count)).toSorted((a, b) => b.time - a.time).slice(0, count));
    },
  }),
  route("GET discard-groups/:vhost?", USER, {
    summary: "Groups the latest discarded messages by publisher, object and reason",
    returns: shown.listOf(shown.DiscardGroup),
    options: Options,
    run: async (request, api) => ok(groupDiscards(await readDiscards(request, api)).slice(0, request.options.count)),
  }),
];

/** Reads the discards that the user may see: all, or the latest `count` of each virtual host. */
async function readDiscards(
  request: RequestTo<":vhost?"> & { readonly options: v.InferOutput<typeof Options> },
  api: Api,
  count?: number,
): Promise<readonly shown.Discard[]> {
  const { options } = request;
  const [place, other] = KINDS.flatMap((kind) => {
    const name = options[kind];
    return name === undefined ? [] : { kind, name: kind === "exchange" ? exchangeNamed(name) : name };
  });
  if (other !== undefined) throw badRequest("give only one of queue, exchange and entity");
  const { search, reason, message_id: messageId, routing_key: routingKey } = options;
  const withEntities = denialOf(SERVICE_BUS_ADMIN, request, api) === undefined;
  // NATS logins have no tags, so none of them counts as an administrator here.
  const withExclusive = api.auth !== "nats" && denialOf(ADMIN, request, api) === undefined;
  return await ofEach(request.session, request.vhost, async (management, vhost) => {
    const { items } = await management.discards(
      { place, search, reason, count, messageId, routingKey, withExclusive },
      withEntities,
    );
    return items.map(({ publisher, ...report }) =>
      discardToJson(request.session.maySee(publisher?.user) ? { ...report, publisher } : report, vhost),
    );
  });
}

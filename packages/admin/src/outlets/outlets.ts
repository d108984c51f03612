/**
 * Outlets in JSON: as the management API and definitions files take them, and as the API and the commands report them.
 */
import { MAX_OUTLET_EXPIRES_SECONDS, type Outlet, type OutletReport } from "@amqp/core/ports";
import * as v from "valibot";
import { flag, integer, only, text } from "../input/fields.ts";

export const NOT_FOR_TOKENS =
  "with AMQP_AUTH=jwt only the operator manages outlets, because they are consumers in NATS: use amqp-gateway outlet";

export const OutletValue = only({
  exchange: text,
  pattern: v.nullish(text),
  expires: v.nullish(integer(1, MAX_OUTLET_EXPIRES_SECONDS)),
  for_stream: v.nullish(flag),
});
type OutletValue = v.InferOutput<typeof OutletValue>;

export function toOutlet(name: string, { exchange, pattern, expires, for_stream: forStream }: OutletValue): Outlet {
  return {
    name,
    exchange,
    pattern: pattern ?? undefined,
    expires: expires ?? undefined,
    forStream: forStream || undefined,
  };
}

export function toOutletValue({ exchange, pattern, expires, forStream }: Outlet): OutletValue {
  return { exchange, pattern, expires, for_stream: forStream };
}

/** An outlet with the field names of the management API. */
export interface OutletJson
  extends Readonly<Record<"vhost" | "name" | "exchange" | "pattern" | "stream" | "consumer", string>> {
  readonly expires: number | null;
  readonly deliver_subject: string | null;
  readonly state: "read" | "idle" | "missing" | "unavailable";
  readonly created_at: number | null;
  readonly messages_ready: number | null;
  readonly messages_unacknowledged: number | null;
}

export function outletToJson(report: OutletReport, vhost: string): OutletJson {
  const { name, exchange, pattern = "#", expires = null, stream, consumer, deliverSubject, state } = report;
  const counts = typeof state === "string" ? undefined : state;
  return {
    ...{ vhost, name, exchange, pattern, expires, stream, consumer },
    deliver_subject: deliverSubject ?? null,
    state: typeof state === "string" ? state : state.isRead ? "read" : "idle",
    created_at: counts?.createdAt ?? null,
    messages_ready: counts?.ready ?? null,
    messages_unacknowledged: counts?.unacked ?? null,
  };
}

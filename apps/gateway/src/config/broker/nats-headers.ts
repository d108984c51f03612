/** Reads the list of headers that cross between AMQP and NATS. */

import { checkListedHeaders } from "@amqp/protocols";
import type { Gathered } from "../sources/gather.ts";
import { bad, list } from "../sources/values.ts";

/** @throws BadSetting */
export function readNatsHeaders({ natsHeaders: given }: Gathered): { readonly natsHeaders?: readonly string[] } {
  if (given === undefined) return {};
  if (given.text === "none") return { natsHeaders: [] };
  const natsHeaders = list(given);
  const fault = checkListedHeaders(natsHeaders);
  if (fault !== undefined) throw bad(given, fault, { instead: "write a list such as Content-Type,traceparent,tenant" });
  return natsHeaders.length === 0 ? {} : { natsHeaders };
}

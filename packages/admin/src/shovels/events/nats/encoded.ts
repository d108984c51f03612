/** Reads an event that was an AMQP message before: a shovel has sent it to NATS, or an outlet has archived it. */
import { decodeProperties, type Properties } from "@amqp/codec";
import { decodeHeaders } from "@amqp/core/nats";
import { contentOf } from "@amqp/protocols";
import { fromSubject, toName } from "@amqp/translator";
import { natsHeader } from "../../calls/content.ts";
import type { NatsRequest } from "../../calls/nats.ts";

/** The root of a virtual host's subjects with its name, and the mark of a copy for an outlet. */
const GATEWAY_ROOT = /^(?:amqp\.@([^.]+)|amqp-v\.([^.]+)|amqp)(?:\.\$out)?(?=\.)/;
const ENCODING_HEADER = /^Amqp(-Props|10-Head|-Spilled)$/;

/** The address under which a message was published in AMQP. */
export interface Origin {
  readonly vhost: string;
  readonly exchange: string;
  readonly routingKey: string;
}

/** Undefined if the event has no encoded properties. Malformed ones count as empty. */
export function readEncoded({
  headers,
  body,
}: Omit<NatsRequest, "reply">): { readonly properties: Properties; readonly body: Uint8Array } | undefined {
  const lines = headers.flatMap(([name, value]) => (ENCODING_HEADER.test(name) ? `${name}: ${value}\r\n` : []));
  if (lines.length === 0) return undefined;
  const content = contentOf(decodeHeaders(Buffer.from(`NATS/1.0\r\n${lines.join("")}\r\n`), body));
  return { properties: decodeProperties(content.properties), body: content.body };
}

/** Undefined unless the event still has the subject under which a gateway stored it. */
export function readOrigin(event: Omit<NatsRequest, "reply">): Origin | undefined {
  if (!GATEWAY_ROOT.test(event.subject)) return undefined;
  const [subject = event.subject] = natsHeader(event, "Amqp-Origin")?.split(" ") ?? [];
  const [root, shared, own = shared] = GATEWAY_ROOT.exec(subject) ?? [];
  const address = root === undefined ? undefined : fromSubject(subject, root);
  return address && { ...address, vhost: own === undefined ? "/" : toName(own) };
}

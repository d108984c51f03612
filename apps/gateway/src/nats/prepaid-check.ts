/** The finding of `check` that Service Bus's stored messages lack the room that their settlements need. */

import type { InspectOptions } from "@amqp/core/nats";
import { type Requests, StreamRequests } from "@amqp/jetstream";
import { Browser, type StreamInfo, StreamSpace } from "@amqp/jetstream/internal";
import { size } from "@amqp/util";
import { createErrorLog } from "../telemetry/log.ts";

const SERVICE_BUS_SUBJECT = /^(amqp-sb|amqp-sbn\.[^.]+)\.>$/;

/** Warns of each Service Bus stream that counts as full once the room for its settlements is reserved. */
export async function checkPrepaidRoom(
  requests: Requests,
  streams: ReadonlyMap<string, StreamInfo | undefined>,
  { maxBytes, storeDir }: InspectOptions,
  warn: (stream: string, text: string) => void,
): Promise<void> {
  for (const [name, info] of streams) {
    const root = SERVICE_BUS_SUBJECT.exec(info?.config.subjects?.[0] ?? "")?.[1];
    if (root === undefined) continue;
    const { countPrepaid } = await import("@amqp/servicebus");
    const stream = new StreamRequests(requests, name);
    const space = new StreamSpace(stream, { maxBytes, storeDir, log: createErrorLog("error") });
    await space.read().finally(() => space.close());
    const browser = new Browser(stream);
    const prepaid = await countPrepaid({
      root,
      count: (filter) => browser.count(filter),
      subjects: (filter) => stream.subjects(filter),
    });
    const missing = prepaid - space.room.clientBytes;
    if (prepaid === 0 || missing <= 0) continue;
    const cause = `its messages reserve ${size(prepaid)} for their settlements, which exceeds the limit (${space.limit})`;
    warn(name, `counts as full, because ${cause} by ${size(missing)}: receive messages, or raise the limit`);
  }
}

// Describes an AMQP 1.0 connection for the management API. Sessions appear as channels, and links that receive from
// queues as consumers.

import { typed } from "@amqp/codec10";
import { type ConnectionDescription, type DescribedConnection, flowOf, readFlow, type Traffic } from "@amqp/core/ports";
import type { Engine, Sender, Session } from "@amqp/engine10";
import { toField } from "../message/convert.ts";
import { tableToJson } from "../message/json.ts";
import type { OutgoingLink } from "./link-connection.ts";
import { Consumer } from "./links/consumer.ts";

interface Consuming {
  readonly link: Sender;
  readonly queue: string;
}

export function describing(
  engine: Engine,
  traffic: Traffic,
  opened: Pick<ConnectionDescription, "vhost" | "user" | "peer" | "local" | "isEncrypted" | "tls" | "mechanism">,
  close: (reason: string) => void,
  login: { readonly blockedReason: string | undefined; readonly isServiceBusOnly: boolean },
): DescribedConnection {
  return {
    traffic,
    describe: () => {
      const { containerId, properties = [], maxFrameSize = 0, channelMax = 0, idleTimeOut = 0 } = engine.peer ?? {};
      const table = toField(typed("map", properties));
      const said = table.type === "table" ? tableToJson(table.value) : {};
      return {
        ...opened,
        protocol: "AMQP 1.0",
        containerId,
        clientProperties: { connection_name: containerId, ...said },
        frameMax: maxFrameSize,
        channelMax,
        heartbeat: Math.round(idleTimeOut / 1000),
        // Service Bus has a stream of its own.
        blockedReason: login.isServiceBusOnly ? undefined : login.blockedReason,
      };
    },
    close,
    channels: () =>
      engine.sessions.map((session) => {
        const consuming = consumersOf(session);
        return {
          number: session.channel,
          globalPrefetch: 0,
          prefetch: 0,
          // The receivers of Service Bus have no queue, but hold messages too.
          unacked: session.links.reduce((all, link) => all + (link.role ? 0 : link.unsettled), 0),
          confirms: true,
          transactional: false,
          unconfirmed: session.links.reduce((all, link) => all + (link.role ? link.unsettled : 0), 0),
          consumers: consuming.length,
          flow: readFlow(flowOf(traffic, session)),
        };
      }),
    consumers: (only) =>
      engine.sessions.flatMap((session) =>
        consumersOf(session)
          .filter(({ queue }) => (only ?? queue) === queue)
          .map(({ link, queue }) => ({
            channel: session.channel,
            tag: link.name,
            queue,
            acknowledge: !link.presettled,
            exclusive: false,
            prefetch: link.credit,
            unacked: link.unsettled,
            activity: link.context instanceof Consumer ? link.context.activity : undefined,
          })),
      ),
  };
}

function consumersOf({ links }: Session): Consuming[] {
  return links.flatMap((link) => {
    if (link.role) return [];
    const queue = (link.context as OutgoingLink | undefined)?.queue;
    return queue === undefined ? [] : [{ link, queue }];
  });
}

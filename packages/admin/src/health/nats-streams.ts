/** The troubles of a whole deployment that make NATS applications miss messages. */
import type { StreamStorage } from "@amqp/broker";
import type { GatewayReport, Inspector } from "@amqp/core/ports";
import { type Trouble, trouble } from "./troubles.ts";

export function ofRepublishing(streams: readonly StreamStorage[]): readonly Trouble[] {
  return streams.flatMap(({ name: stream, republishedInto = [] }) => {
    if (republishedInto.length === 0) return [];
    const text = `stream ${stream} republishes onto the subjects of ${republishedInto.join(", ")}, which refuses the copies of messages that were stored in a batch`;
    return trouble("republish-refused", text, { stream });
  });
}

/** The rules for applications cannot find this, because they do not run while such a gateway leads. */
export function ofGatewaysWithoutOutlets(
  gateways: readonly GatewayReport[],
  root: Pick<Inspector, "nats"> | undefined,
): readonly Trouble[] {
  const older = gateways.filter(({ servesOutlets }) => servesOutlets !== true);
  if (older.length === 0 || root?.nats?.hasOutlets() !== true) return [];
  return older.map(({ host, pid }) => ({
    ...trouble(
      "outlet-broken",
      `the gateway on ${host} (process ${pid}) runs an earlier release and adds no copies for outlets, which miss some of its messages`,
    ),
    remedy: "upgrade that gateway",
  }));
}

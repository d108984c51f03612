// The open frames with which the gateway answers a client's.
import { fields } from "@amqp/codec10";
import type { Engine } from "@amqp/engine10";
import { NODE_NAME, RABBITMQ_VERSION } from "../server/identity.ts";
import type { Services } from "../server/protocol.ts";
import { DELAYED_DELIVERY } from "./links/delay.ts";
import { DETECTION_POLICY, SOLE_CONNECTION } from "./sole-connection.ts";

type OpenFields = Parameters<Engine["open"]>[0];

/** Does not reach Service Bus entities. A JMS client that is not offered it attaches a link to each destination. */
const ANONYMOUS_RELAY = "ANONYMOUS-RELAY";
const CAPABILITIES = [ANONYMOUS_RELAY, "LINK_PAIR_V1_0", "SHARED-SUBS", SOLE_CONNECTION];

export function acceptingOpen(
  { clusterName, product, version }: Services,
  { isSole, offersDelay, hasKey }: Readonly<Record<"isSole" | "offersDelay" | "hasKey", boolean>>,
): OpenFields {
  const platform = `Node.js ${process.versions.node}`;
  const properties = { product, version: RABBITMQ_VERSION, "product-version": version, platform };
  return {
    properties: [
      ...fields({ ...properties, cluster_name: clusterName, node: NODE_NAME }),
      ...(isSole ? DETECTION_POLICY : []),
    ],
    offeredCapabilities: offersDelay
      ? [...CAPABILITIES, DELAYED_DELIVERY]
      : CAPABILITIES.filter((each) => each !== ANONYMOUS_RELAY || !hasKey),
  };
}

/**
 * The first property makes the client wait for the error instead of reporting success.
 * RabbitMQ's clients fail on an open without a product and a version, before they see the error.
 */
export function refusingOpen({ product }: Services): OpenFields {
  return { properties: fields({ "amqp:connection-establishment-failed": true, product, version: RABBITMQ_VERSION }) };
}

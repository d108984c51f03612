/**
 * The optional HTTP services on the AMQP ports: WebSockets, and Azure Service Bus administration and REST messaging. They are
 * in the gateway because the packages serve no HTTP (HIP §7).
 */
import { DEFAULT_LIMITS, type RunningBroker } from "@amqp/broker";
import type { SharedProtocol } from "@amqp/broker/internal";
import type { Config } from "../config/config.ts";
import { type HttpHandlers, HttpProtocol } from "./connection.ts";
import { AdministrationApi } from "./servicebus/administration.ts";
import { Health } from "./servicebus/health.ts";
import type { ManagedIdentity } from "./servicebus/managed-identity.ts";
import { answerRest, toRestRoute } from "./servicebus/rest.ts";
import { webSockets } from "./websocket.ts";

/** The protocols that share the ports with AMQP. */
export function otherProtocols(
  { origins }: NonNullable<Config["webSocket"]>,
  { limits }: Config,
  broker: RunningBroker,
  identity?: ManagedIdentity,
): readonly SharedProtocol[] {
  const { messageSize = DEFAULT_LIMITS.messageSize, frameMax = DEFAULT_LIMITS.frameMax } = limits;
  const { amqp, serviceBus } = broker;
  const upgrade = webSockets({ amqp, maxPayload: messageSize + frameMax, origins });
  if (serviceBus === undefined) return [new HttpProtocol({ answer: refuse, upgrade })];
  const administration = new AdministrationApi(serviceBus);
  const health = new Health(broker, serviceBus);
  return [
    new HttpProtocol({
      answer: async (request, response, client) => {
        const route = toRestRoute(request);
        // A queue may also be named "health", but a request for a queue carries a token.
        if (request.url === "/health" && request.headers.authorization === undefined) await health.answer(response);
        else if (identity?.isAsked(request) === true) identity.answer(request, response);
        else if (route !== undefined) await answerRest(serviceBus, route, request, response, client);
        else await administration.answer(request, response, client);
      },
      upgrade,
    }),
  ];
}

const refuse: HttpHandlers["answer"] = async (request, response) => {
  request.resume();
  response.writeHead(404, { "Content-Type": "text/plain" });
  response.end("this port serves AMQP, also over WebSocket\n");
};

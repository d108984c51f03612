/**
 * The optional HTTP services on the AMQP ports: WebSockets, and Azure Service Bus administration and REST messaging. They are
 * in the gateway because the packages serve no HTTP (HIP §7).
 */
import { readFile } from "node:fs/promises";
import { DEFAULT_LIMITS, type RunningBroker } from "@amqp/broker";
import type { SharedProtocol } from "@amqp/broker/internal";
import type { Config } from "../config/config.ts";
import { CA_PATH } from "../tls/development-ca.ts";
import { type HttpHandlers, HttpProtocol } from "./connection.ts";
import { AdministrationApi } from "./servicebus/administration.ts";
import { Health } from "./servicebus/health.ts";
import type { ManagedIdentity } from "./servicebus/managed-identity.ts";
import { answerRest, toRestRoute } from "./servicebus/rest.ts";
import { webSockets } from "./websocket.ts";

/** The protocols that share the ports with AMQP. */
export function otherProtocols(
  { origins }: NonNullable<Config["webSocket"]>,
  { limits, tls }: Config,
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
        // A queue may have one of these names too, but a request for a queue carries a token.
        const publicPath = request.headers.authorization === undefined ? request.url : undefined;
        if (publicPath === "/health") await health.answer(response);
        else if (publicPath === CA_PATH && tls?.development !== undefined)
          response.setHeader("Content-Type", "application/x-pem-file").end(await readFile(tls.development.ca));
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

/**
 * The optional HTTP services on the AMQP ports: WebSockets, and Azure Service Bus administration and REST messaging.
 */
import { readFile } from "node:fs/promises";
import { DEFAULT_LIMITS, type Limits } from "@amqp/broker";
import type { ManagedBroker } from "@amqp/broker/managed";
import type { SharedProtocol } from "@amqp/protocols";
import { type HttpHandlers, HttpProtocol } from "./connection.ts";
import { CA_PATH } from "./options.ts";
import { AdministrationApi } from "./servicebus/administration.ts";
import { Health } from "./servicebus/health.ts";
import type { ManagedIdentity } from "./servicebus/managed-identity.ts";
import { answerRest, toRestRoute } from "./servicebus/rest.ts";
import { webSockets } from "./websocket.ts";

export interface EndpointOptions {
  /** The pages that may open a WebSocket; `*`: any. */
  readonly origins: readonly string[];
  readonly limits: Partial<Limits>;
  /** The file of the development CA, which is served at {@link CA_PATH}. */
  readonly caFile: string | undefined;
  readonly identity: ManagedIdentity | undefined;
}

/** The protocols that share the ports with AMQP. */
export function otherProtocols(
  broker: ManagedBroker,
  { origins, limits, caFile, identity }: EndpointOptions,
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
        else if (publicPath === CA_PATH && caFile !== undefined)
          response.setHeader("Content-Type", "application/x-pem-file").end(await readFile(caFile));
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

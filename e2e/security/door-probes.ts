// One attempt at a door with a real client. Each resolves to whether the client was let in.
import { request as plain } from "node:http";
import { request as secure } from "node:https";
import type { SecureContext } from "node:tls";
import { inspect } from "node:util";
import { AMQPWebSocketClient } from "@cloudamqp/amqp-client/amqp-websocket-client";
import { connect as connectNats } from "@nats-io/transport-node";
import { connect } from "amqplib";
import { create_container } from "rhea";
import { WebSocket } from "ws";
import { connectTo, openReceiver, openSender } from "../harness/rhea/links.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";

export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** Trusts the gateway; absent without TLS. */
  readonly secureContext?: SecureContext;
}

export interface Credentials {
  readonly user: string;
  readonly password: string;
}

/** An internal error is no refusal: the client has got past the door, and has met a bug behind it. */
export const succeeds = (attempt: Promise<unknown>): Promise<boolean> =>
  attempt.then(
    () => true,
    (error: unknown) => {
      if (/amqp:internal-error|INTERNAL.ERROR/.test(inspect(error))) throw error;
      return false;
    },
  );

export function amqp091({ host, port, secureContext }: Endpoint, { user, password }: Credentials): Promise<boolean> {
  const to = { protocol: secureContext ? "amqps" : "amqp", hostname: host, port, username: user, password };
  return succeeds(connect(to, { secureContext, servername: "localhost" }).then((connection) => connection.close()));
}

export function webSocket091({ host, port }: Endpoint, { user, password }: Credentials): Promise<boolean> {
  const client = new AMQPWebSocketClient(`ws://${host}:${port}/ws/amqp`, "/", user, password);
  return succeeds(client.connect().then(() => client.close()));
}

function connect10({ host, port, secureContext }: Endpoint, options: object): ReturnType<typeof connectTo> {
  return connectTo(port, {
    host,
    ...(secureContext && { transport: "tls", secureContext, servername: "localhost" }),
    ...options,
  });
}

/** Without a password it uses SASL ANONYMOUS, and without a user no SASL. */
export function amqp10(to: Endpoint, { user, password }: Partial<Credentials>, options = {}): Promise<boolean> {
  const connecting = connect10(to, { username: user, password, ...options });
  return succeeds(connecting.then((connection) => openSender(connection, "/exchanges/amq.topic/key")));
}

export function webSocket10(to: Endpoint, credentials: Credentials): Promise<boolean> {
  const dial = create_container().websocket_connect(WebSocket);
  return amqp10(to, credentials, { connection_details: dial(`ws://${to.host}:${to.port}/`, ["amqp"], {}) });
}

/** Puts a token, if there is a key, and attaches a receiver to the queue `orders`. */
export function serviceBus(to: Endpoint, key: string | undefined): Promise<boolean> {
  const attempt = async (): Promise<void> => {
    const connection = await connect10(to, { username: "anonymous", password: undefined });
    if (key !== undefined) {
      const { audience: name, token } = tokenFor(to.port, key);
      const { receiver } = await openReceiver(connection, { source: "$cbs", target: "replies" });
      const answered = new Promise((resolve) => receiver.once("message", resolve));
      const application_properties = { operation: "put-token", type: "servicebus.windows.net:sastoken", name };
      const request = { message_id: "1", reply_to: "replies", application_properties, body: token };
      (await openSender(connection, "$cbs")).send(request);
      await answered;
    }
    await openReceiver(connection, "orders");
  };
  return succeeds(attempt());
}

export function nats({ host, port }: Endpoint): Promise<boolean> {
  return succeeds(connectNats({ servers: `${host}:${port}`, reconnect: false }).then((client) => client.close()));
}

/** The answer to `METHOD /path`. */
export function http(
  { host, port, secureContext }: Endpoint,
  route: string,
  authorization?: string,
): Promise<{ readonly status: number; readonly text: string }> {
  const [method, path] = route.split(" ");
  const options = {
    host,
    port,
    method,
    path,
    secureContext,
    servername: "localhost",
    headers: authorization ? { authorization } : {},
  };
  return new Promise((resolve, reject) => {
    (secureContext ? secure : plain)(options, (response) => {
      const status = response.statusCode ?? 0;
      response.toArray().then((chunks) => resolve({ status, text: chunks.join("") }), reject);
    })
      .on("error", reject)
      .end();
  });
}

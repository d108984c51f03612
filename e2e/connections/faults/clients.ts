// Clients of each protocol that can be careless: they send without waiting, stop reading, or settle nothing.
import type { Socket } from "node:net";
import { connect } from "amqplib";
import rhea, { type Connection, type Message } from "rhea";
import type { Gateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { until } from "../../harness/patience.ts";
import { connectTo, openSender, send } from "../../harness/rhea/links.ts";
import { tokenFor } from "../../harness/servicebus/entity-file.ts";

/** Together they are more than twice what one client may cost. */
export const MESSAGES = 160;
export const BODY: Buffer = Buffer.alloc(900_000, "x");
const REFUSALS = 300;

/** A client of one queue or entity. */
export interface Client {
  /** Sends all messages at once, and resolves to how many were confirmed. */
  flood(): Promise<number>;
  /** Asks for all messages and settles none. Resolves to a count of those that have arrived. */
  receive?(options: Receiving): Promise<() => number>;
  /** Repeats a request that is refused. */
  beRefused(): Promise<void>;
  /** Drops its connection. */
  leave(): void;
}

export interface Receiving {
  readonly reads: boolean;
  readonly isSettled: boolean;
}

function repeat<T>(count: number, run: (index: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => run(index)));
}

async function countSuccesses(run: (index: number) => Promise<boolean>): Promise<number> {
  return (await repeat(MESSAGES, (index) => run(index).catch(() => false))).filter(Boolean).length;
}

export async function amqp091(
  { url }: Gateway,
  exchange: string,
  headers?: object,
  consumerArguments?: object,
): Promise<Client> {
  const connection = (await connect(url)).on("error", () => undefined);
  const open = async () => (await connection.createConfirmChannel()).on("error", () => undefined);
  const channel = await open();
  // Cast: amqplib's types omit the socket.
  const { stream } = connection.connection as unknown as { readonly stream: Socket };
  return {
    leave: () => void stream.destroy(),
    flood: () =>
      countSuccesses(
        () => new Promise((resolve) => channel.publish(exchange, "q", BODY, { headers }, (error) => resolve(!error))),
      ),
    receive: async ({ reads, isSettled }) => {
      let count = 0;
      await channel.prefetch(1_000);
      await channel.consume("q", () => count++, { noAck: isSettled, arguments: consumerArguments });
      if (!reads) stream.read = () => null;
      return () => count;
    },
    beRefused: async () => {
      for (let round = 0; round < REFUSALS; round++) {
        const refused = await open();
        // The broker closes the channel for a foreign user id.
        refused.publish(exchange, "q", BODY.subarray(0, 300_000), { userId: "another" });
        await new Promise((resolve) => refused.once("close", resolve));
      }
    },
  };
}

export interface Links {
  readonly target: string;
  readonly source?: object;
  /** More fields of each message. */
  readonly fields?: (index: number) => Partial<Message>;
}

export function connectWithKey({ port }: Gateway, isJms: boolean = false): Promise<Connection> {
  const properties = { "com.microsoft:is-client-provider": isJms };
  return connectTo(port, { username: "RootManageSharedAccessKey", password: "SAS_KEY_VALUE", properties });
}

function stopReading(connection: Connection): void {
  (connection.socket as Socket).pause();
}

export async function amqp10(connection: Connection, { target, source, fields }: Links): Promise<Client> {
  const sender = (await openSender(connection, target)).setMaxListeners(0);
  const toMessage = (index: number): Message => ({ body: rhea.message.data_section(BODY), ...fields?.(index) });
  return {
    leave: () => void (connection.socket as Socket).destroy(),
    flood: () => countSuccesses(async (index) => (await send(sender, toMessage(index))) === "accepted"),
    receive: async ({ reads, isSettled }) => {
      let count = 0;
      const options = { source, credit_window: 0, autoaccept: false, snd_settle_mode: isSettled ? 1 : 0 };
      const receiver = connection.open_receiver(options as object).on("message", () => count++);
      await until(() => receiver.is_open() || (receiver.error !== undefined && Promise.reject(receiver.error)));
      if (!reads) stopReading(connection);
      receiver.add_credit(1_000);
      return () => count;
    },
    beRefused: async () => {
      const malformed = Buffer.alloc(300_000, 0xff);
      for (let round = 0; round < REFUSALS; round++) {
        const link = await openSender(connection, target);
        await new Promise((resolve) => {
          link.once("rejected", () => link.close()).once("sender_close", resolve);
          link.send(malformed, undefined, 0);
        });
      }
    },
  };
}

/** Service Bus's requests: it schedules the messages, and peeks at them. */
export async function management(connection: Connection, entity: string): Promise<Client> {
  const address = `${entity}/$management`;
  const sender = await openSender(connection, address);
  const answers: number[] = [];
  const receiver = connection.open_receiver({ source: address, credit_window: 0 });
  receiver.on("message", ({ message }) => answers.push(message.application_properties.statusCode));
  await until(() => receiver.is_open());
  const ask = (count: number, operation: string, body: object): void => {
    const application_properties = { operation: `com.microsoft:${operation}` };
    for (let each = 0; each < count; each++) sender.send({ application_properties, body });
  };
  return {
    leave: () => void (connection.socket as Socket).destroy(),
    flood: async () => {
      const message_annotations = { "x-opt-scheduled-enqueue-time": new Date(Date.now() + 3_600_000) };
      const message = rhea.message.encode({ body: rhea.message.data_section(BODY), message_annotations });
      receiver.add_credit(MESSAGES);
      ask(MESSAGES, "schedule-message", { messages: [{ message }] });
      await until(() => answers.length === MESSAGES || !connection.is_open());
      return answers.filter((status) => status === 200).length;
    },
    // One that reads gives no credit for the answers.
    receive: async ({ reads }) => {
      if (!reads) stopReading(connection);
      if (!reads) receiver.add_credit(1_000);
      ask(MESSAGES, "peek-message", { "from-sequence-number": 1, "message-count": 100 });
      return () => answers.length;
    },
    beRefused: async () => {
      receiver.add_credit(REFUSALS);
      ask(REFUSALS, "unknown", { padding: BODY.subarray(0, 300_000) });
      await until(() => answers.length === REFUSALS);
    },
  };
}

/** A client of HTTP opens a connection for each request that it makes at once. */
function overHttp(post: (body: Buffer, isRefused: boolean) => Promise<number>): Client {
  return {
    leave: () => undefined,
    flood: () => countSuccesses(async () => (await post(BODY, false)) < 300),
    beRefused: async () => {
      for (let round = 0; round < REFUSALS; round++)
        if ((await post(BODY.subarray(0, 300_000), true)) < 400) throw new Error("the request was not refused");
    },
  };
}

export function rest({ port }: Gateway, entity: string): Client {
  const headers = { authorization: tokenFor(port).token };
  return overHttp(async (body, isRefused) => {
    const url = `http://127.0.0.1:${port}/${isRefused ? "missing" : entity}/messages`;
    const response = await fetch(url, { method: "POST", headers, body: body.toString() });
    await response.arrayBuffer();
    return response.status;
  });
}

export function managementApi(gateway: Gateway): Client {
  const http = new Http(managementUrl(gateway));
  return overHttp(async (body, isRefused) => {
    const message = { properties: {}, routing_key: "q", payload: body.toString(), payload_encoding: "string" };
    return (await http.ask("POST", `exchanges/%2F/${isRefused ? "missing" : "amq.default"}/publish`, message)).status;
  });
}

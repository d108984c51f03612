// rhea, unchanged, as promises: what the tests of AMQP 1.0 connect, send and receive with.
import { once } from "node:events";
import rhea, {
  type Connection,
  type ConnectionError,
  type ConnectionOptions,
  type Delivery,
  type EventContext,
  type Message,
  type Receiver,
  type ReceiverOptions,
  type Sender,
  type SenderOptions,
} from "rhea";
import { hasProfile } from "../gateways/reference.ts";
import { afterTest } from "../owned.ts";

const open: Set<Connection> = new Set();

afterTest(() => {
  for (const connection of open) connection.close();
  open.clear();
});

/** A connection as guest, unless the options say otherwise; closed after the test. Throws what closes it instead. */
export async function connectTo(port: number, options: object = {}): Promise<Connection> {
  const login = { host: "127.0.0.1", port, username: "guest", password: "guest", reconnect: false };
  const connection = rhea.create_container().connect({ ...login, ...options } as ConnectionOptions);
  for (const event of ["connection_error", "session_error", "sender_error", "receiver_error", "disconnected"]) {
    connection.on(event, () => undefined); // rhea throws what nobody hears
  }
  open.add(connection);
  const refused = new Promise<never>((_, reject) => {
    connection.once("connection_error", () => reject(connection.error));
    connection.once("disconnected", ({ error }: EventContext) => reject(error ?? new Error("disconnected")));
  });
  refused.catch(() => undefined);
  await Promise.race([once(connection, "connection_open"), refused]);
  return connection;
}

/**
 * What {@link connectTo} throws if its open is refused with this error. Under the profile the socket ends without a
 * frame.
 */
export function refusedOpen(error: object): object {
  return hasProfile() ? { message: "disconnected" } : error;
}

/** A link on which messages are sent; throws the error where it is refused. */
export async function openSender(connection: Connection, options: object | string): Promise<Sender> {
  const sender = connection.open_sender(options as SenderOptions);
  await opened(sender, "sender");
  if (!sender.sendable()) await once(sender, "sendable");
  return sender;
}

/** Messages as they come, each with its delivery. */
export interface Received {
  readonly receiver: Receiver;
  readonly messages: Message[];
  readonly deliveries: Delivery[];
  /** The text of each body, whether it was octets or a string. */
  readonly texts: string[];
}

/** A link on which messages come; throws the error where it is refused. */
export async function openReceiver(connection: Connection, options: object | string): Promise<Received> {
  const receiver = connection.open_receiver(options as ReceiverOptions);
  const received: Received = { receiver, messages: [], deliveries: [], texts: [] };
  receiver.on("message", ({ message, delivery }: EventContext) => {
    if (message === undefined || delivery === undefined) return;
    received.messages.push(message);
    received.deliveries.push(delivery);
    received.texts.push(textOf(message.body));
  });
  await opened(receiver, "receiver");
  return received;
}

/** A refused link is opened without a terminus, and closed with an error. */
async function opened(link: Sender | Receiver, role: "sender" | "receiver"): Promise<void> {
  const closed = new Promise((resolve) => link.once(`${role}_close`, resolve)); // it may come in the same turn
  await once(link, `${role}_open`);
  // Cast: rhea's types omit the attach frame.
  const { remote } = link as unknown as { readonly remote: { readonly attach: Record<string, { value?: unknown }> } };
  if (remote.attach[role === "sender" ? "target" : "source"]?.value !== null) return;
  await closed;
  throw link.error as ConnectionError;
}

/** The outcome of a message: accepted, released, rejected or modified. */
export async function send(sender: Sender, message: Message): Promise<string> {
  const delivery = sender.send(message);
  return await new Promise((resolve) => {
    const heard = Object.fromEntries(
      ["accepted", "released", "rejected", "modified"].map((outcome) => [
        outcome,
        (context: EventContext): void => {
          if (context.delivery !== delivery) return;
          for (const [each, listener] of Object.entries(heard)) sender.removeListener(each, listener);
          resolve(outcome);
        },
      ]),
    );
    for (const [outcome, listener] of Object.entries(heard)) sender.on(outcome, listener);
  });
}

export function textOf(body: unknown): string {
  const { content } = (body ?? {}) as { readonly content?: Uint8Array };
  return content === undefined ? String(body) : Buffer.from(content).toString("utf8");
}

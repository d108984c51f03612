// Service Bus beside a plain AMQP 1.0 queue, with the same client: what locks, sequence numbers and deletion by message
// cost.
import { once } from "node:events";
import rhea, { type Connection, type EventContext, type Sender, type Session } from "rhea";
import { until } from "../../e2e/harness/patience.ts";
import { entityFile, tokenFor } from "../../e2e/harness/servicebus/entity-file.ts";
import { AmqpSocket } from "../../e2e/harness/socket.ts";
import { cpuSeconds } from "../processes.ts";
import { type Finding, median, type OwnRow } from "../row.ts";
import { startOurs, type Target } from "../targets.ts";

const MUST = 1.5;
const ENTITY = "entity";
const QUEUE = "plain";
const PREFETCH = 100;

export const SERVICE_BUS: OwnRow = {
  name: "Service Bus: send, receive with a lock, complete, 1 KiB, prefetch 100",
  must: `CPU at most ${MUST} times that of a queue over AMQP 1.0`,
  measure: async (_, { rounds, scale }): Promise<Finding> => {
    const target = await startOurs({ env: { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: ENTITY }]) } });
    try {
      const socket = await AmqpSocket.open({ host: "127.0.0.1", port: target.port });
      const channel = await socket.channel();
      socket.send(channel, "queue.declare", { queue: QUEUE, durable: true });
      await socket.expect("queue.declare-ok");
      const login = { host: "127.0.0.1", port: target.port, username: "guest", password: "guest", reconnect: false };
      const connections = { [ENTITY]: rhea.connect(login), [QUEUE]: rhea.connect(login) };
      await putToken(connections[ENTITY] as Connection, target.port);
      const count = Math.round(20_000 * scale);
      const micros: Record<string, number[]> = { [ENTITY]: [], [QUEUE]: [] };
      for (let round = 0; round <= Math.min(rounds, 3); round++) {
        for (const [address, connection] of Object.entries(connections))
          micros[address]?.push(await pass(connection, address, count, target));
      }
      for (const connection of Object.values(connections)) connection.close();
      socket.destroy();
      const [entity, queue] = [ENTITY, QUEUE].map((name) => median((micros[name] ?? []).slice(1))); // the first one warms up
      const ratio = (entity ?? 0) / (queue ?? 1);
      const line = `${entity?.toFixed(0)} µs a message, a queue ${queue?.toFixed(0)} µs: ${ratio.toFixed(2)}`;
      return { lines: [line], met: ratio <= MUST };
    } finally {
      await target.stop();
    }
  },
};

/** CPU per message, microseconds: each is sent, received and accepted. */
async function pass(connection: Connection, address: string, count: number, target: Target): Promise<number> {
  const pids = target.pids();
  const before = cpuSeconds(pids);
  let received = 0;
  const options = { source: address, credit_window: PREFETCH, autoaccept: false, rcv_settle_mode: 1 } as const;
  // A session of its own: rhea does not forget deliveries whose link is closed.
  const session = connection.create_session();
  session.begin();
  const receiver = session.open_receiver(options);
  receiver.on("message", ({ delivery }: EventContext) => {
    received++;
    delivery?.accept();
  });
  const sender = await openSender(session, address);
  const body = rhea.message.data_section(Buffer.alloc(1024, "x"));
  let sent = 0;
  const send = (): void => {
    while (sent < count && sent - received < 2 * PREFETCH && sender.sendable()) {
      sender.send({ message_id: `${sent++}`, body });
    }
  };
  await until(() => {
    send();
    return received === count;
  });
  session.close();
  return ((cpuSeconds(pids) - before) * 1e6) / count;
}

async function openSender(connection: Connection | Session, address: string): Promise<Sender> {
  const sender = connection.open_sender(address);
  await once(sender, "sendable");
  return sender;
}

export async function putToken(connection: Connection, port: number): Promise<void> {
  const { audience: name, token: body } = tokenFor(port);
  let status: unknown;
  connection.open_receiver("$cbs").on("message", ({ message }: EventContext) => {
    status = message?.application_properties?.["status-code"];
  });
  const application_properties = { operation: "put-token", type: "servicebus.windows.net:sastoken", name };
  (await openSender(connection, "$cbs")).send({ body, application_properties });
  await until(() => status === 202);
}

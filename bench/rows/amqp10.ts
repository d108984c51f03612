// The same rows by AMQP 1.0 and by Azure Service Bus: libqpid-proton sends messages, each with its outcome, and
// receives them. RabbitMQ has a native AMQP 1.0 too, which is the reference of both; the bus alone is loaded as for
// AMQP 0-9-1.
import { connect } from "amqplib";
import { type ProtonLoad, type ProtonRun, QUEUES, runProton } from "../../e2e/clients/amqp10/proton-c/client.ts";
import { entityFile, tokenFor } from "../../e2e/harness/servicebus/entity-file.ts";
import type { Sample } from "../amqpload.ts";
import { cpuSeconds } from "../processes.ts";
import type { Bounds, Row } from "../row.ts";
import type { Target } from "../targets.ts";
import { RECOVERY_ENTITIES } from "./recovery.ts";

const QUEUE = "amqp10-load";
const FAN = "amqp10-fan";
const COPIES = 10;
const KIB = 1024;
const MIB = 1024 * KIB;

type FrontEnd = "AMQP 1.0" | "Service Bus";

/** Where messages are sent and received, and by what right. */
interface Way {
  readonly to: string;
  readonly from: string;
  readonly token?: ProtonLoad["token"];
}

function wayOf(target: Target, frontEnd: FrontEnd, isFan = false): Way {
  if (frontEnd === "AMQP 1.0" || target.name !== "gateway") {
    return { to: isFan ? `/exchanges/${FAN}` : `/queues/${QUEUE}`, from: `/queues/${QUEUE}` };
  }
  const token = tokenFor(target.port);
  return isFan ? { to: FAN, from: `${FAN}/Subscriptions/${QUEUE}`, token } : { to: QUEUE, from: QUEUE, token };
}

/** The entities of {@link SERVICE_BUS_ROWS} and of the rows for recovery: a file for the gateway. */
export function entities(): string {
  const subscriptions = Array.from({ length: COPIES }, (_, place) => ({ Name: `${QUEUE}-${place}` }));
  return entityFile([{ Name: QUEUE }, ...RECOVERY_ENTITIES], [{ Name: FAN, Subscriptions: subscriptions }]);
}

/** What the broker's processes use for so many messages while clients run; the slowest of them is the rate. */
async function sample(target: Target, count: number, run: () => Promise<readonly ProtonRun[]>): Promise<Sample> {
  const pids = target.pids();
  const before = pids.map((pid) => cpuSeconds([pid]));
  const seconds = Math.max(...(await run()).map((each) => each.seconds));
  const microsOf = pids.map((pid, place) => ((cpuSeconds([pid]) - (before[place] ?? 0)) * 1e6) / count);
  const micros = microsOf.reduce((sum, each) => sum + each, 0);
  return { perSecond: count / seconds, micros, microsOf, confirmP50: undefined, grownKib: 0 };
}

/** Runs `work` with new queues, bound to {@link FAN} where there is more than one. */
async function withQueues<T>(target: Target, count: number, work: () => Promise<T>): Promise<T> {
  const connection = await connect(`amqp://guest:guest@127.0.0.1:${target.port}`);
  try {
    const channel = await connection.createChannel();
    const queues = count === 1 ? [QUEUE] : Array.from({ length: count }, (_, place) => `${QUEUE}-${place}`);
    for (const queue of queues) await channel.deleteQueue(queue);
    if (count > 1) await channel.assertExchange(FAN, "fanout");
    for (const queue of queues) {
      await channel.assertQueue(queue, { durable: true });
      if (count > 1) await channel.bindQueue(queue, FAN, "");
    }
    const result = await work();
    for (const queue of queues) await channel.deleteQueue(queue);
    if (count > 1) await channel.deleteExchange(FAN);
    return result;
  } finally {
    await connection.close();
  }
}

/** Sends to new queues, and receives all of it. */
async function sendAndReceive(
  target: Target,
  load: ProtonLoad,
  frontEnd: FrontEnd,
): Promise<{ readonly sent: Sample; readonly received: Sample }> {
  const { to, from, token } = wayOf(target, frontEnd);
  const one = (what: "send" | "receive", address: string) =>
    sample(target, load.count, async () => [await runProton(what, target.port, address, { ...load, token })]);
  return await withQueues(target, Math.min(load.connections ?? 1, QUEUES), async () => {
    return { sent: await one("send", to), received: await one("receive", from) };
  });
}

/** Both at once; each message arrives in `copies` queues. */
async function flow(target: Target, count: number, size: number, frontEnd: FrontEnd, copies: number): Promise<Sample> {
  const { to, from, token } = wayOf(target, frontEnd, copies > 1);
  const all = { count: count * copies, size, connections: copies, token };
  return await withQueues(target, copies, () =>
    sample(target, count, () =>
      Promise.all([
        runProton("receive", target.port, from, all),
        runProton("send", target.port, to, { count, size, token }),
      ]),
    ),
  );
}

interface Musts {
  readonly send: Bounds;
  readonly receive: Bounds;
  readonly fanOut?: Bounds;
}

function rows(frontEnd: FrontEnd, { send, receive, fanOut }: Musts): readonly Row[] {
  const part = (name: string, which: "sent" | "received", size: number, messages: number, must: Bounds): Row => ({
    name: `${frontEnd}: ${name}`,
    must,
    aim: must,
    measure: async (_, target, scale) =>
      (await sendAndReceive(target, { count: Math.round(messages * scale), size }, frontEnd))[which],
    floor: (load, bus, scale) => {
      const what = `-s ${size} -n ${Math.round(messages * scale)}`;
      const publish = `-m pub -d -w 1000 ${what}`;
      return load.run(which === "sent" ? publish : [`${publish} -x`, `-m con -f 1000 ${what}`], bus);
    },
  });
  const both = (name: string, size: number, messages: number, copies = 1, must: Bounds = {}): Row => ({
    name: `${frontEnd}: ${name}`,
    must,
    aim: must,
    measure: (_, target, scale) => flow(target, Math.round(messages * scale), size, frontEnd, copies),
    floor: (load, bus, scale) => {
      const what = `-s ${size} -n ${Math.round(messages * scale)} -C ${copies} -F ${copies}`;
      const mode = frontEnd === "Service Bus" && copies > 1 ? "topic" : "flow";
      return load.run(`-m ${mode} -d -w 1000 -f 1000 ${what}`, bus);
    },
  });
  return [
    part("send, 12 B", "sent", 12, 100_000, send),
    part("receive, 12 B", "received", 12, 100_000, receive),
    part("send, 1 KiB", "sent", KIB, 45_000, {}),
    part("receive, 1 KiB", "received", KIB, 45_000, {}),
    both("send + receive, 1 KiB", KIB, 45_000),
    both("fan-out 1 to 10, 1 KiB", KIB, 2_000, COPIES, fanOut),
    both("send + receive, 1 MiB", MIB, 300),
  ];
}

export const AMQP10: readonly Row[] = rows("AMQP 1.0", {
  send: { throughput: 1.5, cpu: 0.7 },
  receive: { throughput: 1.2, cpu: 0.7 },
});
export const SERVICE_BUS_ROWS: readonly Row[] = rows("Service Bus", {
  send: {},
  receive: {},
  fanOut: { throughput: 1.2 },
});

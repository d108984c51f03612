// Each kind of confirm that the embedded nats-server gives to a NATS application, directly before a power cut.
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { createInbox, headers, type MsgHdrs, type NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { afterEach, expect, it } from "vitest";
import { mountDisk, whyNoDisk } from "../harness/faults/power-cut.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { releaseAll } from "../harness/owned.ts";
import { orders } from "../harness/sites/restricted.ts";

const COUNT = 50;
const STREAMS = {
  PLAIN: {},
  Zürich: {},
  KV_settings: { max_msgs_per_subject: 1 },
  COUNTER: { allow_msg_counter: true },
  ATOMIC: { allow_atomic: true },
  FAST: { allow_batched: true },
};

afterEach(releaseAll);

function headersOf(values: Record<string, string | number>): MsgHdrs {
  const block = headers();
  for (const [name, value] of Object.entries(values)) block.set(name, `${value}`);
  return block;
}

const numbers = Array.from({ length: COUNT }, (_, index) => index + 1);
const publishAll = (nats: NatsConnection, subject: string, options = {}, text = "x") =>
  Promise.all(numbers.map((number) => jetstream(nats).publish(`${subject}.${number}`, text, options)));
const messagesIn = async (nats: NatsConnection, name: string) =>
  (await (await jetstreamManager(nats)).streams.info(name)).state.messages;

interface Kind {
  write(nats: NatsConnection): Promise<unknown>;
  check(nats: NatsConnection): Promise<unknown>;
}

const KINDS: Record<string, Kind> = {
  "the PubAcks of publishes, keys, counters and an atomic batch": {
    async write(nats) {
      await Promise.all(numbers.map(() => jetstream(nats).publish("amqp._.orders", "x")));
      await publishAll(nats, "PLAIN");
      await publishAll(nats, "KV_settings");
      await publishAll(nats, "COUNTER", { headers: headersOf({ "Nats-Incr": "+1" }) }, "");
      const part = (number: number) => ({ "Nats-Batch-Id": "one", "Nats-Batch-Sequence": number });
      for (const number of numbers.slice(0, -1)) nats.publish("ATOMIC.a", "x", { headers: headersOf(part(number)) });
      const commit = headersOf({ ...part(COUNT), "Nats-Batch-Commit": 1 });
      expect((await nats.request("ATOMIC.a", "x", { headers: commit, timeout: 30_000 })).json()).toMatchObject({
        count: COUNT,
      });
    },
    async check(nats) {
      for (const name of ["PLAIN", "KV_settings", "COUNTER", "ATOMIC"])
        expect(await messagesIn(nats, name), name).toBe(COUNT);
      expect((await (await jetstreamManager(nats)).consumers.info("AMQP", "orders")).num_pending).toBe(COUNT);
    },
  },
  "the PubAcks of a stream with an unusual name": {
    write: (nats) => publishAll(nats, "Zürich"),
    check: async (nats) => expect(await messagesIn(nats, "Zürich")).toBe(COUNT),
  },
  "the progress of a fast batch": {
    async write(nats) {
      const inbox = createInbox();
      const confirmed: number[] = [];
      nats.subscribe(`${inbox}.>`, {
        callback: (_, answer) => void confirmed.push(answer.json<{ seq: number }>().seq),
      });
      // The reply subject has the batch's id, the interval of its confirms, the gap mode, the number and the operation.
      for (const number of numbers)
        nats.publish("FAST.a", "x", { reply: `${inbox}.one.1.fail.${number}.${number === 1 ? 0 : 1}.$FI` });
      await expect.poll(() => confirmed).toContain(COUNT);
    },
    check: async (nats) => expect(await messagesIn(nats, "FAST")).toBe(COUNT),
  },
  "the creation of a stream": {
    write: async (nats) => (await jetstreamManager(nats)).streams.add({ name: "NEW" }),
    check: async (nats) => expect(await messagesIn(nats, "NEW")).toBe(0),
  },
  "the creation of a consumer": {
    write: async (nats) =>
      (await jetstreamManager(nats)).consumers.add("PLAIN", { durable_name: "reader", ack_policy: "explicit" }),
    check: async (nats) =>
      expect(await (await jetstreamManager(nats)).consumers.info("PLAIN", "reader")).toMatchObject({ name: "reader" }),
  },
};

it.for(Object.entries(KINDS))("a power cut keeps what NATS has confirmed with %s", async ([, kind], { skip }) => {
  const reason = await whyNoDisk();
  skip(reason !== undefined, reason);
  const disk = await mountDisk(["noauto_da_alloc"]);
  const start = async () => {
    const gateway = await startGateway({ dataDir: disk.path });
    return { gateway, nats: await connect({ servers: gateway.natsUrl, reconnect: false }) };
  };
  const before = await start();
  await orders(before.gateway);
  for (const [name, settings] of Object.entries(STREAMS))
    await before.nats.request(
      `$JS.API.STREAM.CREATE.${name}`,
      JSON.stringify({ name, subjects: [`${name}.>`], ...settings }),
      { timeout: 30_000 },
    );
  await disk.sync();
  await kind.write(before.nats);
  await before.gateway.crash();
  await disk.cutPower();

  const after = await start();
  await kind.check(after.nats);
  await after.nats.close();
});

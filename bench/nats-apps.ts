// Prints the manual's table for NATS applications: their rates on the embedded server, with and without the relay that
// holds each confirm back until the sync.
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { releaseAll } from "../e2e/harness/owned.ts";
import { rateOf } from "./everyday/rows.ts";
import { median } from "./row.ts";
import { startOurs } from "./targets.ts";

const BODY: Buffer = Buffer.alloc(128);
const STORED_SUBJECT = "stored";
const ROUNDS = 3;
/** A core publisher waits for its subscriber after so many messages, so that NATS never drops a slow consumer. */
const CORE_BATCH = 10_000;

type Work = (nats: NatsConnection, count: number) => Promise<void>;

const toSubscriber: Work = async (nats, count) => {
  const subscription = nats.subscribe("plain", { callback: () => undefined });
  for (let sent = 1; sent <= count; sent++) {
    nats.publish("plain", BODY);
    if (sent % CORE_BATCH === 0 || sent === count) await nats.flush();
  }
  if (subscription.getReceived() !== count) throw new Error(`only ${subscription.getReceived()} of ${count} arrived`);
  subscription.unsubscribe();
};

const toStream =
  (outstanding: number): Work =>
  async (nats, count) => {
    const client = jetstream(nats);
    let left = count;
    const publish = async (): Promise<void> => {
      while (left-- > 0) await client.publish(STORED_SUBJECT, BODY);
    };
    await Promise.all(Array.from({ length: outstanding }, publish));
  };

const SCENARIOS: readonly (readonly [name: string, count: number, Work])[] = [
  ["core publishes to a subscriber", 300_000, toSubscriber],
  ["JetStream publishes, with 256 confirms outstanding", 20_000, toStream(256)],
  ["JetStream publishes that each wait for their confirm", 2_000, toStream(1)],
];

async function open(sync: string): Promise<NatsConnection> {
  const { gateway } = await startOurs({ env: { AMQP_SYNC: sync } });
  const nats = await connect({ servers: gateway.natsUrl, reconnect: false });
  await (await jetstreamManager(nats)).streams.add({ name: "STORED", subjects: [STORED_SUBJECT] });
  return nats;
}

try {
  const clients = [await open("confirm"), await open("interval")];
  console.log("| scenario | with the relay | without it |\n|---|--:|--:|");
  for (const [name, count, work] of SCENARIOS) {
    const columns = clients.map((nats) => ({ nats, rates: [] as number[] }));
    // The first round only warms up.
    for (let round = 0; round <= ROUNDS; round++)
      for (const { nats, rates } of columns) rates.push(await rateOf(count, (meter) => meter(() => work(nats, count))));
    const cells = columns.map(({ rates }) =>
      median(rates.slice(1)).toLocaleString("en", { maximumSignificantDigits: 3 }),
    );
    console.log(`| ${name} | ${cells.join(" | ")} |`);
  }
} finally {
  await releaseAll();
}

// The rows for AMQP 1.0's queues, selectors and subscriptions.
import { once } from "node:events";
import rhea from "rhea";
import { connectTo, openSender } from "../../e2e/harness/rhea/links.ts";
import { Arrivals, BATCH, BODY } from "./traffic.ts";
import { type Row, type Rows, type Trial, uniqueName } from "./trial.ts";

const SELECTOR = { filter: rhea.filter.selector("region = 'eu' AND amount > 100") };

/** Sends to `address` while a receiver reads each source. `copies` of each pair of messages arrive. */
async function flow(trial: Trial, address: string, sources: readonly object[], copies: number): Promise<void> {
  const [deliveries, accepted, count] = [new Arrivals(trial), new Arrivals(trial), 2 * trial.scaled(BATCH / 2)];
  const [connection, name] = [await connectTo(trial.broker.port, { tcp_no_delay: true }), uniqueName()];
  const ends = sources.map((source, index) => ({ name: `${name}|${index}`, source: { address: "", ...source } }));
  trial.defer(() => connection.close());
  for (const options of ends) {
    const receiver = connection.open_receiver({ ...options, credit_window: 100 }).on("message", deliveries.add);
    await once(receiver, "receiver_open");
    // Closing its link deletes a durable subscription.
    trial.defer(() => Promise.all([once(receiver, "receiver_close"), receiver.close()]));
  }
  const sender = await openSender(connection, address);
  let unsent = 0;
  const send = (): void => {
    for (; unsent > 0 && sender.sendable(); unsent--) {
      const application_properties = { region: unsent % 2 === 0 ? "eu" : "us", amount: 200 };
      sender.send({ durable: true, application_properties, body: rhea.message.data_section(BODY) });
    }
  };
  sender.on("sendable", send).on("accepted", accepted.add);
  await trial.sustain(count, () => {
    unsent = count;
    send();
    return Promise.all([accepted.next(count), deliveries.next((count / 2) * copies)]);
  });
}

const ofQueue =
  (sources: readonly object[]): Row =>
  async (trial) => {
    const address = `/queues/${await trial.queue()}`;
    await flow(
      trial,
      address,
      sources.map((source) => ({ address, ...source })),
      2,
    );
  };

const ofTopic =
  (sources: readonly object[], copies: number): Row =>
  async (trial) => {
    const exchange = await trial.exchange("topic");
    await flow(
      trial,
      `/exchanges/${exchange}/paid`,
      sources.map((source) => ({ address: exchange, ...source })),
      copies,
    );
  };

export const AMQP10: Rows = { "AMQP 1.0: flow": ofQueue([{}]) };

/** RabbitMQ has neither subscriptions nor selectors on queues. */
export const GATEWAY_AMQP10: Rows = {
  "AMQP 1.0: two selectors share a queue": ofQueue([SELECTOR, { filter: rhea.filter.selector("region = 'us'") }]),
  "AMQP 1.0: subscription": ofTopic([{}], 2),
  "AMQP 1.0: durable subscription": ofTopic([{ durable: 1, expiry_policy: "never" }], 2),
  "AMQP 1.0: shared subscription with 3 links": ofTopic(Array(3).fill({ capabilities: ["shared"] }), 2),
  "AMQP 1.0: subscription whose selector takes half": ofTopic([SELECTOR], 1),
};

// The size of a transaction: the gateway's limit, and a lower one of an external NATS server.
import type { DeliveryState } from "@amqp/codec10";
import { expect, it, onTestFinished } from "vitest";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { type BootOptions, bootGateway } from "../../harness/gateways/booted.ts";
import { startNats } from "../../harness/nats/server.ts";
import { Transactor } from "../../harness/transactor.ts";

const CHUNK_MESSAGES = 100;

interface Site {
  /** Sends and accepts so many messages in one transaction, and commits it. */
  commit(queue: string, sends: number, accepts?: number): Promise<DeliveryState>;
  counts(): Promise<number[]>;
}

async function open(options: BootOptions = {}): Promise<Site> {
  const gateway = await bootGateway(options);
  const channel = await channelOf(await login(gateway.port, { user: "guest", password: "guest" }));
  const client = await Transactor.connect(gateway.port);
  onTestFinished(() => gateway.stop());
  const counts = (): Promise<number[]> =>
    Promise.all(["in", "out"].map(async (queue) => (await channel.assertQueue(queue)).messageCount));
  await counts();
  const commit: Site["commit"] = async (queue, sends, accepts = 0) => {
    const [sender, receiver, txnId] = [
      await client.sender(queue),
      await client.receiver("in", accepts),
      await client.declare(),
    ];
    for (let count = 0; count < accepts; count++) client.accept(await client.take(receiver), txnId);
    for (let left = sends; left > 0; left -= CHUNK_MESSAGES) {
      await Promise.all(
        Array.from({ length: Math.min(left, CHUNK_MESSAGES) }, () => client.send(sender, "x".repeat(1_000), txnId)),
      );
    }
    const outcome = await client.discharge(txnId);
    receiver.detach();
    await client.declare();
    return outcome;
  };
  return { commit, counts };
}

function rolledBack(text: RegExp): object {
  return { error: { condition: "amqp:transaction:rollback", description: expect.stringMatching(text) } };
}

it.each([{}, { AMQP_SYNC: "always" }])(
  "a transaction moves 10,000 messages on the embedded server with %j",
  async (env) => {
    const { commit, counts } = await open({ env });
    expect(await commit("in", 10_000)).toEqual({ type: "accepted" });
    expect(await commit("out", 10_000, 10_000)).toEqual({ type: "accepted" });
    expect(await counts()).toEqual([0, 10_000]);
  },
);

it("a transaction above the gateway's limit is rolled back", async () => {
  const { commit, counts } = await open();
  expect(await commit("in", 20_001)).toMatchObject(rolledBack(/at most 20000 messages/));
  expect(await counts()).toEqual([0, 0]);
});

it("a transaction above an external server's limit is rolled back with the setting's name", async () => {
  const { commit, counts } = await open({ env: { NATS_URL: (await startNats()).url } });
  expect(await commit("in", 1_000)).toEqual({ type: "accepted" });
  for (const sends of [1_001, 1_500])
    expect(await commit("out", sends)).toMatchObject(rolledBack(/limits\.batch\.max_msgs.*commit more often/));
  expect(await counts()).toEqual([1_000, 0]);
});

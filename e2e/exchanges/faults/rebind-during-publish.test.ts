// A message with several routing keys reaches each queue once, also if bindings change between its routing and its
// storage.
import { setTimeout as sleep } from "node:timers/promises";
import type { ConfirmChannel } from "amqplib";
import { describe, expect, it, onTestFinished } from "vitest";
import { openChannel, startStage } from "../../harness/faults/stage.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { until } from "../../harness/patience.ts";

/** A correct unbind or deletion waits for the held message; a faulty one gets this long to overtake it. */
const OVERTAKE_MS = 400;

describe.each([
  ["CC", "leader"],
  ["BCC", "follower"],
  ["dead letter", "follower"],
])("%s on the %s", (kind, role) => {
  /**
   * The content of `plain`, bound with these keys, after a change that raced with a message for the keys `first` and
   * `second`.
   */
  async function race(
    keys: readonly string[],
    change: (channel: ConfirmChannel) => Promise<unknown>,
  ): Promise<string[]> {
    const stage = await startStage();
    const { channel } = stage;
    let { tap, gateway } = stage;
    if (role === "follower") {
      tap = await NatsTap.start(stage.nats.port);
      gateway = await bootGateway({ env: { NATS_URL: tap.url } });
      onTestFinished(() => gateway.stop());
    }
    await channel.assertExchange("keys", "direct");
    for (const key of keys) await channel.bindQueue("plain", "keys", key);
    const publisher = await openChannel(gateway.url);
    // A queue's owner publishes its dead letters, and an exclusive queue belongs to its connection's gateway.
    await publisher.assertQueue("first", { deadLetterExchange: "keys", exclusive: true });
    tap.hold(/^amqp\.(keys\.|_\.plain)/);
    if (kind === "dead letter") {
      publisher.sendToQueue("first", Buffer.from("m"), { CC: "second" });
      publisher.reject(await until(() => publisher.get("first")), false);
    } else publisher.publish("keys", "first", Buffer.from("m"), { [kind]: "second" });
    await until(() => tap.heldCount > 0);
    const changed = change(channel);
    await Promise.race([changed, sleep(OVERTAKE_MS)]);
    tap.release();
    await changed;
    // This message is stored after the held ones.
    publisher.sendToQueue("first", Buffer.from("marker"));
    await publisher.waitForConfirms();
    return await stage.takeAll("plain");
  }

  it("is not duplicated by a bind of its first key", async () => {
    expect(await race(["second"], (channel) => channel.bindQueue("plain", "keys", "first"))).toEqual(["m"]);
  });

  it("is not lost by an unbind of its first key", async () => {
    expect(await race(["first", "second"], (channel) => channel.unbindQueue("plain", "keys", "first"))).toEqual(["m"]);
  });

  it("does not enter an unbound queue that replaces its own", async () => {
    const replace = async (channel: ConfirmChannel): Promise<void> => {
      await channel.deleteQueue("plain");
      await channel.assertQueue("plain");
    };
    expect(await race(["second"], replace)).toEqual([]);
  });
});

/** Class tx (90). HIP §4 refuses it; the RabbitMQ profile serves it. */
import { type Refusal, refuse, serves } from "@amqp/core/ports";
import type { Channel } from "../channel/channel.ts";
import { Transaction } from "../channel/transaction.ts";
import { settle, takeTags } from "./basic.ts";
import type { Handlers } from "./handlers.ts";

export const TX: Handlers<"tx"> = {
  "tx.select": async (channel) => {
    if (!serves(channel.virtualHost.profile, "transactions")) return refuse("transactions");
    if (channel.confirms.selected) return refuse("transaction", { text: "cannot switch from confirm to tx mode" });
    await channel.published();
    channel.confirms.blocksWhenFull = false;
    channel.transaction ??= new Transaction(channel.connection.inbound);
    channel.reply("tx.select-ok", {});
    return undefined;
  },

  "tx.commit": async (channel) => {
    const { transaction } = channel;
    if (transaction === undefined) return notSelected(channel);
    const { publishes, settlements } = transaction.take();
    for (const { fields, content } of publishes) {
      const refusal = await channel.publisher.publish(fields, content);
      if (refusal !== undefined || !channel.isOpen) return refusal;
      if (!channel.virtualHost.hasCapacity) await channel.published();
    }
    await channel.published();
    if (!channel.isOpen) return undefined;
    if (transaction.failure !== undefined)
      return refuse("transaction", { text: `partial tx completion (a publish was answered "${transaction.failure}")` });
    const settling = new Set<Promise<void>>();
    for (const { tag, multiple, outcome } of settlements) {
      const held = multiple ? channel.unacked.takeUpTo(tag) : takeTags(channel, [tag]);
      for (const slices of settle(channel, held, outcome) ?? []) settling.add(slices);
    }
    if (settling.size > 0) await Promise.all(settling);
    channel.reply("tx.commit-ok", {});
    return undefined;
  },

  "tx.rollback": (channel) => {
    if (channel.transaction === undefined) return notSelected(channel);
    channel.transaction.take();
    channel.reply("tx.rollback-ok", {});
    return undefined;
  },
};

function notSelected({ virtualHost }: Channel): Refusal {
  return serves(virtualHost.profile, "transactions")
    ? refuse("transaction", { text: "channel is not transactional" })
    : refuse("transactions");
}

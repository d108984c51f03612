// Dead letters wait for their share of the publish window before they are routed. A later change must not take their
// route away.
import type { ConfirmChannel, Message } from "amqplib";
import { expect, it } from "vitest";
import { fill, openSite } from "./site.ts";

const JOBS = 200;

const CHANGES: Record<string, (channel: ConfirmChannel) => Promise<unknown>> = {
  "an unbind of their queue": (channel) => channel.unbindQueue("dead", "inner", ""),
  "an unbind of their exchanges": (channel) => channel.unbindExchange("inner", "outer", ""),
  "the deletion of their exchange": (channel) => channel.deleteExchange("outer"),
};

it.for(Object.entries(CHANGES))("rejected messages are dead-lettered before %s", async ([, change]) => {
  const site = await openSite({ profile: "rabbitmq", distanceMs: 0, gateways: 1 });
  const channel = await site.channel();
  for (const exchange of ["outer", "inner"]) await channel.assertExchange(exchange, "fanout");
  await channel.bindExchange("inner", "outer", "");
  await channel.assertQueue("dead");
  await channel.bindQueue("dead", "inner", "");
  await channel.assertQueue("jobs", { deadLetterExchange: "outer" });
  await fill(channel, "jobs", JOBS, Buffer.alloc(65_536));
  const taken: Message[] = [];
  await channel.consume("jobs", (job) => job && taken.push(job));
  await expect.poll(() => taken.length).toBe(JOBS);
  for (const job of taken) channel.reject(job, false);
  await change(channel);
  // A count of the source waits for its dead letters.
  expect(await channel.checkQueue("jobs")).toMatchObject({ messageCount: 0 });
  expect(await channel.checkQueue("dead")).toMatchObject({ messageCount: JOBS });
});

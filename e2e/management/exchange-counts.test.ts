// An exchange counts its messages as RabbitMQ does.
import { expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { twoGateways } from "../harness/gateways/two-gateways.ts";

const { open, http } = twoGateways(bootGateway);

it.for([
  ["fanout", {}, 30],
  ["direct", { CC: ["a", "b"] }, 20],
  ["headers", { headers: { c: "yes" } }, 10],
] as const)("publish_out of a %s exchange counts each queue that a message reaches", async ([type, options, out]) => {
  const channel = await open(1);
  await channel.assertExchange(type, type);
  for (const name of ["a", "b", "c"]) {
    await channel.assertQueue(name);
    await channel.bindQueue(name, type, name, type === "headers" ? { [name]: "yes" } : {});
  }
  for (let sent = 0; sent < 10; sent++)
    channel.publish(type, "a", Buffer.from("m"), structuredClone(options) as object);
  await channel.waitForConfirms();
  expect((await http().get(`exchanges/%2F/${type}`)).message_stats).toMatchObject({ publish_in: 10, publish_out: out });
});

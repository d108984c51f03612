// Delayed messages in both protocols.
import { type Entries, fields, typed } from "@amqp/codec10";
import type { ConfirmChannel } from "amqplib";
import { onTestFinished } from "vitest";
import { Transactor } from "./transactor.ts";

export const declareDelayed = (channel: ConfirmChannel, name: string, type = "direct") =>
  channel.assertExchange(name, "x-delayed-message", { arguments: { "x-delayed-type": type } });
export const retryAt = (time: number): Entries => fields({ "x-opt-delivery-time": typed("long", BigInt(time)) });

export async function publishDelayed(
  channel: ConfirmChannel,
  exchange: string,
  body: string,
  delay: unknown,
): Promise<void> {
  channel.publish(exchange, "k", Buffer.from(body), { headers: { "x-delay": delay }, mandatory: true });
  await channel.waitForConfirms();
}

export async function transactor(port: number): Promise<Transactor> {
  const client = await Transactor.connect(port);
  onTestFinished(() => client.destroy());
  return client;
}

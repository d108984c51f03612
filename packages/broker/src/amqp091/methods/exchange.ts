/** Class exchange (40). Each method waits for the channel's publishes before it changes where they go. */

import { exchangeArguments } from "../../arguments/arguments.ts";
import { isRefusal, refuse } from "../../refusals.ts";
import type { Handlers } from "./handlers.ts";

export const EXCHANGE: Handlers<"exchange"> = {
  "exchange.declare": async (channel, fields) => {
    await channel.published();
    const refusal = fields.passive
      ? await channel.virtualHost.checkExchange(fields.exchange)
      : await declare(channel, fields);
    if (refusal === undefined && !fields.nowait) channel.reply("exchange.declare-ok", {});
    return refusal;
  },

  "exchange.delete": async (channel, { exchange, ifUnused, nowait }) => {
    await channel.published();
    const refusal = await channel.virtualHost.deleteExchange(exchange, { ifUnused });
    if (refusal === undefined && !nowait) channel.reply("exchange.delete-ok", {});
    return refusal;
  },

  "exchange.bind": () => refuse("exchange-binding"),
  "exchange.unbind": () => refuse("exchange-binding"),
};

type Declare = Parameters<Handlers<"exchange">["exchange.declare"]>;

async function declare(
  channel: Declare[0],
  fields: Declare[1],
): ReturnType<Declare[0]["virtualHost"]["declareExchange"]> {
  const { exchange: name, type: kind, durable, autoDelete, internal } = fields;
  const args = exchangeArguments({ name, kind }, fields.arguments, channel.virtualHost);
  if (isRefusal(args)) return args;
  const { alternate, canonical } = args;
  const spec = { name, kind, durable, autoDelete, internal, arguments: canonical, alternate };
  return channel.virtualHost.declareExchange(spec);
}

/** Classes channel (20), access (30) and confirm (85) on an open channel; opening one is the connection's. */
import { refuse } from "@amqp/core/ports";
import type { Handlers } from "./handlers.ts";

export const CHANNEL: Handlers<"channel"> = {
  "channel.open": () => refuse("channel-opened-twice"),

  "channel.close": (channel) => channel.close().then(() => undefined),

  // The channel is not closing, so there is nothing to answer; while it is, the channel itself takes the answer.
  "channel.close-ok": () => refuse("unimplemented-method"),

  "channel.flow": (channel, { active }) => {
    if (!active) return refuse("flow-off");
    channel.reply("channel.flow-ok", { active });
    return undefined;
  },

  "channel.flow-ok": () => refuse("unimplemented-method"),
};

/** Sent by old clients, and answered: nothing here needs a ticket. */
export const ACCESS: Handlers<"access"> = {
  "access.request": (channel) => {
    channel.reply("access.request-ok", { ticket: 1 });
    return undefined;
  },
};

/** From here on each publish of the channel is confirmed (HIP §4.1). */
export const CONFIRM: Handlers<"confirm"> = {
  "confirm.select": (channel, { nowait }) => {
    if (channel.transaction !== undefined)
      return refuse("transaction", { text: "cannot switch from tx to confirm mode" });
    channel.confirms.select();
    if (!nowait) channel.reply("confirm.select-ok", {});
    return undefined;
  },
};

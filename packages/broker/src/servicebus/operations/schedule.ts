// Schedules messages, and cancels what is scheduled.
import { arrayOf, ErrorCondition } from "@amqp/codec10";
import type { Answer } from "../links/requests.ts";
import { scheduledTime, toStored } from "../message.ts";
import { toScheduled } from "../queue/schedule.ts";
import { BadArgument, notFound, OK, type Operation } from "./operation.ts";

export const scheduleMessage: Operation = {
  right: "Send",
  moves: "Send",
  isFinal: true,
  async run(body, { target, store }) {
    if (target === undefined) throw new BadArgument(NO_TARGET);
    const messages = body.each("messages").map((each) => {
      const message = toStored(each.binary("message"));
      const at = scheduledTime(message);
      if (at === undefined) throw new BadArgument("a message lacks the annotation x-opt-scheduled-enqueue-time");
      return { message, copies: toScheduled(target, message, at) };
    });
    const most = target.maxMessageSize;
    const large = messages.find(({ message }) => message.octets.length > most);
    if (large !== undefined) {
      const description = `a message of ${large.message.octets.length} bytes exceeds the limit (${most} bytes)`;
      return { status: 400, description, condition: ErrorCondition.MESSAGE_SIZE_EXCEEDED };
    }
    const refused = messages.map(({ message }) => target.refuses(message)).find((text) => text !== undefined);
    if (refused !== undefined) return { status: 400, description: refused, condition: ErrorCondition.NOT_ALLOWED };
    const sequences: number[] = [];
    try {
      // A duplicate has no number: nothing is scheduled, and nothing can be cancelled.
      for (const { copies } of messages) sequences.push((await store.append(copies, { isSend: true })) ?? 0);
    } catch (error) {
      // All or none.
      await Promise.allSettled(sequences.map((sequence) => store.remove(sequence)));
      throw error;
    }
    return { ...OK, body: [["sequence-numbers", arrayOf("long", sequences.map(BigInt))]] };
  },
};

export const cancelScheduledMessage: Operation = {
  right: "Send",
  isFinal: true,
  async run(body, { target, store }) {
    if (target === undefined) throw new BadArgument(NO_TARGET);
    const sequences = new Set(body.numbers("sequence-numbers"));
    // All or none.
    for (const sequence of sequences) {
      const message = await store.get({ seq: sequence });
      if (message?.subject.startsWith(target.scheduled) !== true) return notScheduled(sequence);
    }
    let late: number | undefined;
    for (const sequence of sequences) if (!(await store.remove(sequence))) late ??= sequence;
    return late === undefined ? OK : notScheduled(late);
  },
};

function notScheduled(sequence: number): Answer {
  return notFound(`no message with the sequence number ${sequence} is scheduled here`);
}

const NO_TARGET = "nobody can send to this entity: schedule messages for its topic or queue";

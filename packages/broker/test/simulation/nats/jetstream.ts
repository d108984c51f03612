// Core's port to JetStream, on the model of NATS.

import { isDeepStrictEqual } from "node:util";
import { ELECTION_TIMEOUT_MS } from "@amqp/jetstream";
import type {
  CreatedConsumer,
  JetStream,
  Publication,
  Pull,
  PullSink,
  SideStreams,
  TrimmedStream,
} from "../../../../core/src/ports/jetstream.ts";
import { DeadLetterShare } from "../../../../core/src/ports/publishing/dead-letter-share.ts";
import { heardNatsTime } from "../../../../jetstream/src/util/nats-time.ts";
import { at, time } from "../time.ts";
import { type Find, readsBehindLeaf } from "./leaf.ts";
import { type Link, NATS_TIMEOUT_MS } from "./link.ts";
import type { Consumer, Nats } from "./server.ts";

/** A request that neither ends nor expires by then counts as forgotten. */
const OVERDUE_MS = 4_000;
const NO_BODY = new Uint8Array(0);
const NO_SIDE_STREAMS = {
  queueIds: async () => [],
  ofDelays: () => ({ exists: async () => false }),
  // Cast: a partial model; the simulation runs outside vitest, which checks fakes.
} as unknown as SideStreams;

function openPull(
  nats: Nats,
  { delivering, onLoss, process, clock }: Link,
  find: () => Consumer | undefined,
  sink: PullSink,
): Pull {
  const requests = new Set<{ left: number; withdraw?: () => void }>();
  let isDrained = false;
  const lose = () => {
    const missing = [...requests].reduce((sum, { left }) => sum + left, 0);
    for (const { withdraw } of requests) withdraw?.();
    requests.clear();
    if (missing > 0) sink.ended(missing, "lost");
  };
  onLoss.add(lose);
  return {
    request: (left, wait) => {
      if (isDrained) return;
      const request: { left: number; withdraw?: () => void } = { left };
      const hear = (count: number, task: () => void) =>
        delivering.down(() => {
          if (!requests.has(request)) return;
          request.left -= count;
          if (request.left === 0) {
            requests.delete(request);
            overdue.run = undefined;
          }
          task();
        });
      requests.add(request);
      const overdue = at(time.now + OVERDUE_MS, () => requests.has(request) && lose(), process);
      const deliver: PullSink["message"] = (message) =>
        hear(1, () => {
          clock.sawMessage(message);
          sink.message(message);
        });
      const ended: PullSink["ended"] = (missing, why) => hear(missing, () => sink.ended(missing, why));
      delivering.up(() => {
        const consumer = find();
        if (consumer === undefined) return ended(left, "gone");
        const send: PullSink["message"] = (message) => nats.losesDelivery(message, consumer) || deliver(message);
        if (requests.has(request)) request.withdraw = consumer.model.request({ left, send, ended }, wait);
      });
    },
    drain: async () => {
      isDrained = true;
      const withdraw = () => {
        for (const request of requests) request.withdraw?.();
      };
      if (requests.size > 0) await delivering.write(withdraw).catch(() => undefined);
      requests.clear();
      onLoss.delete(lose);
    },
  };
}

export function jetstreamOf(nats: Nats, link: Link, isBehindLeaf = false): JetStream & TrimmedStream {
  const { publishing, delivering } = link;
  const { consumers, isClustered } = nats;
  const read =
    <Args extends unknown[], T>(work: (...args: Args) => T) =>
    (...args: Args) =>
      delivering.read(() => work(...args));
  const readInfo = async <T>(work: () => T) => {
    const sentAt = time.now;
    const answer = await delivering.read(() => ({
      ...nats.stampOf(nats.streamLeader),
      last: nats.last,
      value: work(),
    }));
    heardNatsTime(answer, sentAt);
    link.clock.sawInfo(answer, answer.last);
    return answer.value;
  };
  const get = isBehindLeaf ? readsBehindLeaf(nats, link) : read((find: Find) => find());
  const settle = (name: string, sequence: number, how: string) =>
    delivering.up(() => {
      const consumer = consumers.get(name);
      consumer?.model.settle(sequence, how);
      if (consumer !== undefined) nats.changed(consumer);
    });
  let confirmedUpTo = 0;
  const store = (all: readonly Publication[]) => {
    const messages = all.map(({ subject, properties, body, format = "amqp-0-9-1", routed }) => ({
      subject,
      properties,
      body: Buffer.concat(body),
      format,
      routed,
    }));
    const isLate = () => all.some(({ first, subject }) => first && nats.above([subject], 0).length > 0);
    const write = () => {
      const outcome = isLate() ? "late" : nats.store(messages);
      if (outcome === "stored") confirmedUpTo = nats.last;
      return outcome;
    };
    return publishing.write(write, undefined, NATS_TIMEOUT_MS).catch(() => "unknown" as const);
  };
  const storeOne = (message: Publication) => store([message]) as Promise<"stored" | "full" | "unknown">;
  const deadLetters = new DeadLetterShare((messages, _, part) => messages >= link.windowMessages * part);
  const states = () => [...consumers.keys()].flatMap((name) => nats.stateOf(name) ?? []);
  const subjects = (filter = ">") =>
    new Map(
      [...Map.groupBy(nats.above([filter], 0), ({ subject }) => subject)].map(([subject, all]) => [
        subject,
        all.length,
      ]),
    );
  const purge = (filter: string, below: number) => {
    const matching = new Set(nats.above([filter], 0));
    return nats.remove((each) => each.sequence < below && matching.has(each), true);
  };
  return {
    get isConnected() {
      return link.isUp;
    },
    get confirmedUpTo() {
      return confirmedUpTo;
    },
    isClustered,
    allowsMemoryConsumers: true,
    hasCapacity: true,
    catchingUp: undefined,
    isFull: false,
    mayOpenPull: async () => true,
    foreignConsumers: async () => [],
    streamsOn: async () => [],
    domain: undefined,
    locate: (consumer) => ({ stream: "AMQP", consumer }),
    get deadLetterRoom() {
      return deadLetters.room;
    },
    outageTimeoutMs: NATS_TIMEOUT_MS,
    maxPayload: 2 ** 20,
    sideStreams: NO_SIDE_STREAMS,
    encodedSize: (length) => length,
    forgetQueue: () => undefined,
    watch: () => {
      throw new TypeError("the model has no watch");
    },
    askServers: (heard) =>
      delivering.up(() => {
        for (const { name, id } of isClustered ? nats.servers : [])
          if (id !== undefined) delivering.down(() => heard({ name, id }));
      }),

    publish: (subject, properties, body, own, tag, format = "amqp-0-9-1", routed) => {
      const sink = routed?.isDeadLetter === true ? deadLetters.add(own, 0) : own;
      void storeOne({ subject, properties, body, format, ...(routed && { routed }) }).then((outcome) =>
        sink.published(tag, outcome),
      );
    },
    publishAll: store,
    record: (subject, body) => storeOne({ subject, properties: new Uint8Array(2), body: [body] }),

    now: () => link.clock.now(),
    streamState: () => readInfo(() => nats.state),
    lastSequence: () => readInfo(() => nats.last),
    // As `Consumers.count`, it waits for a server that lags.
    count: async (filters, above) => {
      const server = nats.anyServer();
      for (const end = time.now + ELECTION_TIMEOUT_MS; server.copy !== undefined && time.now < end;)
        await new Promise<void>((resolve) => at(time.now + 50, resolve, link.process));
      return await read(() => nats.above(filters, Number(above), server).length)();
    },
    list: read((filters, above, count) => nats.above(filters, above, nats.anyServer()).slice(0, count)),
    messageAbove: (filter, above) => get((copy) => nats.above([filter], above, copy)[0]),
    nextAbove: async (filter, above) => (await get((copy) => nats.above([filter], above, copy)[0]))?.sequence,
    readMessage: (sequence) => get((copy) => nats.at(sequence, copy)),
    lastOn: (subject) => get((copy) => nats.above([subject], 0, copy).at(-1)),
    subjects: read(() => subjects()),
    subjectsOn: read((filter) => [...subjects(filter).keys()]),
    publishedAt: read((sequence) => nats.at(sequence)?.time),
    firstSince: read((since) => nats.messages.find((each) => each.time >= since)?.sequence),

    openPull: (name, sink) => openPull(nats, link, () => consumers.get(name), sink),
    openCursor: read((filters, startsAbove, _isReplaced, withBodies = true) => {
      const cursor = nats.newConsumer({
        queue: "$cursor",
        filters,
        startsAbove,
        revision: 0,
        queueId: 0,
        isInMemory: true,
      });
      nats.cursors.add(cursor);
      return {
        openPull: (sink) => {
          // The model has no byte limit for a request, so what arrives after the pull's end does not count.
          let isOpen = true;
          const pull = openPull(nats, link, () => (nats.cursors.has(cursor) ? cursor : undefined), {
            ended: (missing, why) => sink.ended(missing, why),
            message: (message) => {
              if (withBodies && isOpen) nats.readByCursor(message, cursor);
              sink.message(
                withBodies
                  ? message
                  : { ...message, pending: message.pending, body: NO_BODY, omittedBytes: message.body.length },
              );
            },
          });
          const drain = () => {
            isOpen = false;
            return pull.drain();
          };
          return { ...pull, drain };
        },
        close: () => void nats.cursors.delete(cursor),
      };
    }),
    settle: (subject, how) => settle(subject.split(" ")[0] as string, Number(subject.split(" ")[1]), how),
    ackOrphan: (name, sequence) => settle(name, sequence, "ack"),
    nakOrphan: (name, sequence) => settle(name, sequence, "nak"),
    settled: () => delivering.write(() => true).catch(() => delivering.read(() => false)),

    consumerState: read((name) => nats.stateOf(name)),
    durableConsumer: read((name) => nats.stateOf(name)),
    consumerNames: read(() => [...consumers.keys()]),
    queueConsumers: read(states),
    allConsumers: read(states),
    isUnserved: (name) => delivering.write(() => !consumers.has(name)).catch(() => false),
    createConsumer: (spec, check) =>
      delivering.write<CreatedConsumer>(() => {
        const consumer = consumers.get(spec.queue) ?? nats.newConsumer(spec);
        if (!isDeepStrictEqual(consumer.spec, spec))
          return Object.assign(new Error("consumer already exists"), { name: "BusError", code: 10148, timeout: false });
        consumers.set(spec.queue, consumer);
        const { delivered, deliveredSequence } = consumer.model.position;
        const server = isClustered && spec.isInMemory ? consumer.server.name : undefined;
        return { made: spec, server, from: isClustered || deliveredSequence > 0 ? undefined : delivered };
      }, check),
    updateConsumer: ({ queue, filters, revision, queueId, ackWaitMs }, check) => {
      let isAwaited = true;
      const updating = delivering.write(() => {
        const consumer = consumers.get(queue);
        if (consumer === undefined) return false;
        consumer.spec = { ...consumer.spec, filters, revision, queueId, ackWaitMs };
        const state = nats.stateOf(queue);
        nats.broadcast((other) => state && (other !== link || !isAwaited) && other.listener.consumerUpdated(state));
        consumer.model.serve();
        at(time.now + 100, () => consumer.spec.ackWaitMs !== undefined && consumer.model.expire());
        return true;
      }, check);
      return updating.finally(() => {
        isAwaited = false;
      });
    },
    deleteConsumer: (name, check) =>
      delivering.write(() => {
        for (const request of consumers.get(name)?.model.requests.splice(0) ?? []) request.ended(request.left, "gone");
        return consumers.delete(name);
      }, check),

    trim: (sequence, check) => delivering.write(() => void purge(">", sequence + 1), check),
    purge: (filter, below, check) => delivering.write(() => purge(filter, below), check),
    remove: (sequences, check) =>
      delivering.write(() => void nats.remove(({ sequence }) => sequences.includes(sequence), false), check),
    announceMissing: (names) =>
      names.length > 0 && delivering.up(() => nats.broadcast(({ listener }) => listener.consumersMissing(names))),
    held: (name) =>
      delivering
        .request<Awaited<ReturnType<TrimmedStream["held"]>>>(2_000, Error, (answer) =>
          nats.broadcast(
            (other) => void other.listener.held(name).then((held) => held && other.delivering.up(() => answer(held))),
          ),
        )
        .catch(() => undefined),
  };
}

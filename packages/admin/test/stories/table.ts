// Healthy applications and incidents, as they look on the wire. Every incident begins at `ONSET` seconds, or earlier.
import type { TroubleKind } from "../../src/health/troubles.ts";
import type { Handler, Job, Model, QueueOptions, Worker } from "./model.ts";

export const ONSET = 90;

export type Story = (broker: Model) => unknown;

const QUORUM: QueueOptions = { type: "quorum" };
const ENTITY: QueueOptions = { type: "entity" };
const to = (key: string): QueueOptions => ({ deadLetter: { exchange: "", key } });

const ack = (job: Job): void => job.settle("complete");
const requeue: Handler = (job) => job.settle("requeue");
const nack: Handler = (job) => job.settle("release");
const reject: Handler = (job) => job.settle("discard");
const hang: Handler = () => undefined;
const when =
  (test: (job: Job) => boolean, handle: Handler): Handler =>
  (job, worker) =>
    (test(job) ? handle : ack)(job, worker);
const oneIn = (count: number, handle: Handler): Handler => when(({ id }) => id % count === 0, handle);
const breaks = (b: Model, handle: Handler): Handler => when(() => b.now >= ONSET, handle);
const takes =
  (b: Model, seconds: number, handle: Handler = ack): Handler =>
  (job, worker) =>
    b.after(seconds, () => handle(job, worker));

function copyTo(b: Model, queue: string, options?: QueueOptions): Handler {
  b.queue(queue, options);
  return (job) => {
    b.publish("", queue);
    ack(job);
  };
}

/** Celery holds a task with a countdown, and raises its prefetch by one meanwhile. */
function countdown(b: Model, seconds: number): Handler {
  return (job, worker) => {
    worker.addPrefetch(1);
    b.after(seconds, () => {
      ack(job);
      worker.addPrefetch(-1);
    });
  };
}

interface Load extends QueueOptions {
  readonly name?: string;
  /** `batch` messages arrive every so many seconds. */
  readonly each?: number;
  readonly batch?: number;
  readonly until?: number;
  readonly prefetch?: number;
}

function fill(
  b: Model,
  { name = "work", each = 2, batch = 1, until = Number.POSITIVE_INFINITY, ...options }: Load = {},
): void {
  b.queue(name, options);
  b.every(each, () => b.now <= until && b.publish("", name, batch));
}

function serve(b: Model, handle: Handler, load: Load = {}): Worker {
  fill(b, load);
  return b.consume(load.name ?? "work", load.prefetch ?? 10, handle);
}

/** Connects a worker every so many seconds, for a while. */
function visit(
  b: Model,
  { each = 300, stays = 5, prefetch = 100, until = Number.POSITIVE_INFINITY },
  handle: Handler = ack,
): void {
  b.every(each, () => b.now <= until && b.after(stays, b.consume("work", prefetch, handle).close));
}

/**
 * Declares a dead-letter queue, or a queue that returns messages to `work`, and returns the options that lead there.
 */
function deadLetters(b: Model, retrySeconds?: number): QueueOptions {
  const name = retrySeconds === undefined ? "graveyard" : "wait";
  b.queue(name, retrySeconds === undefined ? {} : { ...to("work"), ttl: 1000 * retrySeconds });
  return to(name);
}

function events(b: Model, bound: string, keys: () => readonly string[]): void {
  b.queue("work");
  b.consume("work", 10, ack);
  b.exchange("events", "topic", { work: bound });
  b.every(2, () => {
    for (const key of keys()) b.publish("events", key);
  });
}

function topic(b: Model, matches: () => boolean): void {
  const subscription = "events/Subscriptions/billing";
  for (const path of ["events", subscription]) b.queue(path, ENTITY);
  b.consume(subscription, 1, ack);
  b.every(2, () => (matches() ? b.publish("", subscription) : b.miss("events")));
}

/** A NATS application reads an exchange, whose messages are stored as copies from that second on. */
function readInNats(b: Model, consumer: "plain" | "outlet", copiesFrom: number): void {
  b.exchange("events", "fanout");
  b.nats.consumer = consumer;
  b.every(1, () => b.nats.publish({ asCopies: b.now >= copiesFrom }));
}

export const HEALTHY: Readonly<Record<string, Story>> = {
  "Celery: one task has a countdown of ten minutes": (b) =>
    serve(
      b,
      when(({ id }) => id === 3, countdown(b, 600)),
    ),
  "Celery: every task has a countdown": (b) => serve(b, countdown(b, 900), { prefetch: 4 }),
  "Celery: jobs of three minutes work off a backlog": (b) =>
    serve(b, takes(b, 180), { prefetch: 1, batch: 20, until: 2 }),
  "Celery: events have no monitor": (b) => {
    b.exchange("celeryev", "topic");
    b.every(2, () => b.publish("celeryev", "worker.heartbeat"));
  },
  "Apache James: a restarted instance leaves its expiring queue behind": (b) =>
    b.after(ONSET, serve(b, ack, { expires: 1_800_000, each: 5 }).close),
  "Celery: nobody fetches some results": (b) => fill(b, { expires: 3_600_000, each: 10 }),
  "Dramatiq: a worker holds delayed messages": (b) => serve(b, takes(b, 900), { name: "default.DQ", prefetch: 8_000 }),
  "Spring: every message succeeds at its third attempt": (b) =>
    serve(
      b,
      when(({ attempt }) => attempt < 3, nack),
    ),
  "Spring: a fifth of the messages pass a retry queue twice": (b) =>
    serve(
      b,
      when(({ id, attempt }) => id % 5 === 0 && attempt < 3, reject),
      deadLetters(b, 30),
    ),
  "Spring: a standby waits for an exclusive consumer's place": (b) => b.every(5, () => b.refuse("exclusive-use")),
  "Spring: a deployment takes two minutes": (b) => {
    b.after(ONSET, serve(b, ack).close);
    b.after(ONSET + 120, () => b.consume("work", 250, ack));
  },
  "NestJS: replies go to callers that have left": (b) => b.every(2, () => b.publish("", `amq.gen-${b.now}`)),
  "NestJS: a tenth of the events have no handler": (b) => serve(b, oneIn(10, reject)),
  "MassTransit: a retry holds one delivery": (b) => serve(b, oneIn(100, takes(b, 100))),
  "MassTransit: a batch is acknowledged every two minutes": (b) =>
    serve(b, (job) => b.after(120 - (b.now % 120), () => ack(job)), { prefetch: 500, batch: 4 }),
  "MassTransit: late replies find no exchange": (b) =>
    b.every(10, () => b.refuse("no-exchange", { queue: "web_bus_x1_skipped" })),
  "MassTransit: a rare failure goes to the error queue": (b) => serve(b, oneIn(40, copyTo(b, "work_error"))),
  "NServiceBus: immediate retries end in a delay level": (b) => {
    const delay = copyTo(b, "level", { ...to("work"), ttl: 10_000 });
    serve(
      b,
      oneIn(15, (job, worker) => (job.attempt <= 5 ? requeue : delay)(job, worker)),
      { ...QUORUM, deliveryLimit: 100_000 },
    );
  },
  "NServiceBus: a delay level grows": (b) => {
    serve(b, ack);
    fill(b, { name: "level", ...to("work"), ttl: 7_200_000 });
  },
  "NServiceBus: nobody reads the audit queue": (b) => serve(b, copyTo(b, "audit")),
  "NServiceBus: an event has no subscriber": (b) => {
    b.exchange("Object", "fanout");
    b.exchange("Placed", "fanout", { Object: "" });
    b.every(2, () => b.publish("Placed", ""));
  },
  "EasyNetQ: only some keys are bound": (b) => events(b, "order.created", () => ["order.created", "order.updated"]),
  "EasyNetQ: a scheduled event has no subscriber": (b) => {
    b.exchange("due", "topic");
    fill(b, { ttl: 5_000, deadLetter: { exchange: "due" } });
  },
  "Wolverine: a rare bad message is dead-lettered": (b) => serve(b, oneIn(25, reject), deadLetters(b)),
  "Service Bus: a processor defers messages": (b) => serve(b, (job) => job.settle("defer"), ENTITY),
  "Service Bus: one long job arrives in an idle queue": (b) =>
    serve(b, takes(b, 900), { ...ENTITY, each: 30, until: 30 }),
  "Service Bus: a processor abandons a third of the messages once": (b) =>
    serve(
      b,
      when(({ id, attempt }) => id % 3 === 0 && attempt === 1, requeue),
      ENTITY,
    ),
  "Service Bus: a rule takes few messages": (b) => topic(b, () => b.now % 300 === 0),
  "a job drains its queue every five minutes": (b) => {
    fill(b);
    visit(b, {});
  },
  "a worker scales to zero for five minutes": (b) => {
    b.after(150, serve(b, ack).close);
    b.after(450, () => b.consume("work", 100, ack));
  },
  "an import outruns its consumer for four minutes": (b) =>
    serve(b, takes(b, 2), { prefetch: 1, batch: 4, until: 240 }),
  "work arrives in waves": (b) => serve(b, takes(b, 2), { prefetch: 1, each: 150, batch: 70 }),
  "a worker exits after a few jobs, and returns its prefetch": (b) => {
    fill(b, { batch: 300, until: 2 });
    visit(
      b,
      { each: 10 },
      when(({ id }) => id > b.now / 5, hang),
    );
  },
  "a consumer's database is away for twenty seconds": (b) =>
    serve(
      b,
      when(() => b.now >= ONSET && b.now < ONSET + 20, nack),
    ),
  "a queue keeps only the latest values": (b) => fill(b, { maxLength: 10 }),
  "a dashboard reads the latest value, and requeues it": (b) => {
    fill(b, { maxLength: 1, each: 300 });
    b.every(10, () => b.get("work", requeue));
  },
  "each job is returned until its input is ready, and then succeeds": (b) =>
    serve(
      b,
      when(({ attempt }) => attempt <= 24, takes(b, 5, nack)),
      { each: 45 },
    ),
  "telemetry expires unread": (b) => fill(b, { ttl: 30_000 }),
  "a subscriber with a temporary queue leaves": (b) => {
    b.queue("tab", { exclusive: true });
    b.exchange("live", "fanout", { tab: "" });
    b.consume("tab", 0, ack);
    b.every(2, () => b.publish("live", ""));
    b.after(ONSET, () => b.deleteQueue("tab"));
  },
  "the bound key is rare, and its neighbours are not": (b) =>
    events(b, "sensor1.eu.created", () => ["sensor2.eu.created", "sensor1.us.created", "sensor1.eu.updated"]),
  "a publisher uses two keys that look alike": (b) => events(b, "item.liked", () => ["item.liked", "item.linked"]),
  "a monitor asks for a queue that does not exist": (b) => b.every(5, () => b.refuse("no-queue", { isProbe: true })),
  "a NATS consumer reads an exchange with plain routes": (b) => readInNats(b, "plain", Number.POSITIVE_INFINITY),
  "a NATS application reads an outlet": (b) => readInNats(b, "outlet", 0),
};

type Row = readonly [kind: TroubleKind, story: Story];

export const INCIDENTS: Readonly<Record<string, Row>> = {
  "a new binding cuts a NATS consumer off": ["nats-consumer-bypassed", (b) => readInNats(b, "plain", ONSET)],
  "an outlet's reader dies": [
    "consumers-missing",
    (b) => [readInNats(b, "outlet", 0), b.after(ONSET, () => Object.assign(b.nats, { isRead: false }))],
  ],
  "an outlet loses its consumer": [
    "outlet-broken",
    (b) => [readInNats(b, "outlet", 0), b.after(ONSET, () => Object.assign(b.nats, { consumer: "lost" }))],
  ],
  "the only consumer dies": ["consumers-missing", (b) => b.after(ONSET, serve(b, ack).close)],
  "the consumer was never deployed": ["consumers-missing", (b) => fill(b, { each: 20 })],
  "the consumer dies, and its messages expire": [
    "consumers-missing",
    (b) => b.after(20, serve(b, ack, { ttl: 30_000 }).close),
  ],
  "a periodic job stops running": [
    "consumers-missing",
    (b) => {
      fill(b);
      visit(b, { each: 40, until: ONSET });
    },
  ],
  "NServiceBus: an endpoint behind a delay level is down": [
    "consumers-missing",
    (b) => {
      fill(b);
      b.queue("level", { ...to("work"), ttl: 1_000 });
    },
  ],
  "the only worker hangs": ["consumers-stuck", (b) => serve(b, breaks(b, hang))],
  "one worker among several hangs": [
    "consumers-stuck",
    (b) => {
      serve(b, ack);
      b.consume("work", 1, breaks(b, hang));
    },
  ],
  "Celery: a worker with a countdown task hangs": [
    "consumers-stuck",
    (b) => serve(b, (job, worker) => (job.id === 1 ? countdown(b, 3_600) : breaks(b, hang))(job, worker)),
  ],
  "NestJS: a handler never acknowledges, without a prefetch limit": [
    "consumers-stuck",
    (b) => serve(b, hang, { prefetch: 0 }),
  ],
  "forgotten acknowledgements use up the prefetch": ["consumers-stuck", (b) => serve(b, oneIn(4, hang))],
  "Wolverine: scheduled retries accumulate in memory": [
    "consumers-stuck",
    (b) => serve(b, oneIn(12, hang), { prefetch: 0 }),
  ],
  "the consumer is too slow": ["backlog-growing", (b) => serve(b, takes(b, 3), { prefetch: 1 })],
  "rare jobs arrive faster than they end": [
    "backlog-growing",
    (b) => serve(b, takes(b, 30), { prefetch: 1, each: 15 }),
  ],
  "MassTransit: the kill switch lets the consumer back for a moment": [
    "backlog-growing",
    (b) => {
      fill(b);
      visit(b, { each: 60, prefetch: 1 }, takes(b, 1));
    },
  ],
  "Spring: a poison message circles among good ones": [
    "redelivery-loop",
    (b) =>
      serve(
        b,
        when(({ id }) => id === 20, takes(b, 5, nack)),
      ),
  ],
  "pika: each job outlasts the heartbeat": [
    "redelivery-loop",
    (b) => {
      fill(b, { until: 2 });
      visit(b, { each: 40, stays: 30, prefetch: 1 }, hang);
    },
  ],
  "a message circles through a retry queue": [
    "redelivery-loop",
    (b) =>
      serve(
        b,
        when(({ id }) => id === 5, reject),
        deadLetters(b, 10),
      ),
  ],
  "all messages circle through a slow retry queue": [
    "redelivery-loop",
    (b) => serve(b, breaks(b, reject), deadLetters(b, 120)),
  ],
  "NServiceBus: the database is down": [
    "redelivery-loop",
    (b) =>
      serve(
        b,
        breaks(
          b,
          when(({ attempt }) => attempt <= 5, requeue),
        ),
        QUORUM,
      ),
  ],
  "Service Bus: each lock expires before its job ends": [
    "redelivery-loop",
    (b) => serve(b, takes(b, 60, requeue), { ...ENTITY, until: 2 }),
  ],
  "the default delivery limit drops messages during a short outage": [
    "messages-dropped",
    (b) =>
      serve(
        b,
        when(() => b.now >= ONSET && b.now < ONSET + 20, requeue),
        QUORUM,
      ),
  ],
  "Spring: no message can be converted, and all are rejected": ["messages-dropped", (b) => serve(b, breaks(b, reject))],
  "a third of the messages are dead-lettered": [
    "dead-letters-growing",
    (b) => serve(b, breaks(b, oneIn(3, reject)), deadLetters(b)),
  ],
  "MassTransit: the database is down": ["dead-letters-growing", (b) => serve(b, breaks(b, copyTo(b, "work_error")))],
  "MassTransit: a message type has no handler": [
    "dead-letters-growing",
    (b) => serve(b, oneIn(2, copyTo(b, "work_skipped"))),
  ],
  "EasyNetQ: the database is down": [
    "dead-letters-growing",
    (b) => serve(b, breaks(b, copyTo(b, "EasyNetQ_Default_Error_Queue"))),
  ],
  "Service Bus: every message exceeds MaxDeliveryCount": [
    "dead-letters-growing",
    (b) => serve(b, breaks(b, requeue), ENTITY),
  ],
  "the dead-letter exchange does not exist": [
    "dead-letters-lost",
    (b) => serve(b, oneIn(20, reject), { deadLetter: { exchange: "missing" } }),
  ],
  "a retry queue leads nowhere": [
    "dead-letters-lost",
    (b) => {
      b.exchange("back", "topic");
      b.queue("wait", { ttl: 5_000, deadLetter: { exchange: "back" } });
      serve(b, oneIn(20, reject), to("wait"));
    },
  ],
  "NServiceBus: a delay level has messages for a removed endpoint": [
    "dead-letters-waiting",
    (b) => {
      b.exchange("delivery", "topic");
      fill(b, { ...QUORUM, until: 40, ttl: 1_000, deadLetter: { exchange: "delivery" }, keepsDeadLetters: true });
    },
  ],
  "a misspelled key hides among unwanted ones": [
    "messages-unroutable",
    (b) => events(b, "customer.registered", () => ["customer.registred", "page.viewed", "page.viewed"]),
  ],
  "keys with ids miss their pattern by a letter": [
    "messages-unroutable",
    (b) => events(b, "orders.#", () => [`order.${b.now}.paid`]),
  ],
  "a release renames the routing key": [
    "messages-unroutable",
    (b) => events(b, "invoice.paid", () => [b.now < ONSET ? "invoice.paid" : "billing.v2.settled"]),
  ],
  "a subscriber's queue behind another exchange is deleted": [
    "messages-unroutable",
    (b) => {
      events(b, "#", () => []);
      b.exchange("Placed", "fanout", { events: "" });
      b.every(2, () => b.publish("Placed", ""));
      b.after(ONSET, () => b.deleteQueue("work"));
    },
  ],
  "a temporary queue is declared again without its binding": [
    "messages-unroutable",
    (b) => {
      events(b, "kept", () => ["kept", "lost"]);
      const declare = (): void => {
        b.queue("tab", { exclusive: true });
        b.consume("tab", 0, ack);
      };
      declare();
      b.exchange("events", "topic", { tab: "lost" });
      b.after(ONSET, () => b.deleteQueue("tab"));
      b.after(ONSET + 15, declare);
    },
  ],
  "a work queue is deleted": [
    "messages-unroutable",
    (b) => {
      serve(b, ack);
      b.after(ONSET, () => b.deleteQueue("work"));
    },
  ],
  "Service Bus: the only rule stops matching": ["messages-unroutable", (b) => topic(b, () => b.now < ONSET)],
  "a client keeps declaring a queue with other arguments": [
    "clients-refused",
    (b) => b.every(30, () => b.refuse("inequivalent-queue")),
  ],
  "a publisher's exchange does not exist": ["clients-refused", (b) => b.every(5, () => b.refuse("no-exchange"))],
  "a client needs the profile once": ["clients-refused", (b) => b.after(ONSET, () => b.refuse("transactions"))],
  "one job among many keeps exceeding the consumer timeout": [
    "clients-refused",
    (b) => {
      serve(b, ack);
      b.every(120, () => b.refuse("ack-timeout"));
    },
  ],
  "a connection leaks channels": ["limit-near", (b) => b.every(2, () => b.now <= 380 && b.openChannels(10))],
};

/** Healthy applications that look exactly like an incident, with the period in minutes that their queue needs. */
export const MUTED: Readonly<Record<string, readonly [...Row, minutes: number]>> = {
  "the first pauses of a job that runs every ten minutes": [
    "consumers-missing",
    (b) => {
      fill(b);
      visit(b, { each: 600 });
    },
    15,
  ],
  "the first jobs of ten minutes, while others wait": [
    "consumers-stuck",
    (b) => serve(b, takes(b, 600), { prefetch: 1, batch: 5, until: 2 }),
    15,
  ],
  "an import that outruns its consumer for ten minutes": [
    "backlog-growing",
    (b) => serve(b, takes(b, 2), { prefetch: 1, batch: 2, until: 600 }),
    15,
  ],
};

/** Incidents that the broker cannot tell from health. */
export const HINTED: Readonly<Record<string, Row>> = {
  "MassTransit: a renamed type has a new, unbound exchange": [
    "messages-unroutable",
    (b) => {
      b.exchange("Renamed", "fanout");
      b.every(2, () => b.publish("Renamed", ""));
    },
  ],
  "Wolverine: a failed message is acknowledged and published again": [
    "redelivery-loop",
    (b) => {
      const again = copyTo(b, "work");
      serve(b, takes(b, 1, again), { until: 2 });
    },
  ],
  "a worker hangs on the only message": ["consumers-stuck", (b) => serve(b, hang, { until: 2 })],
  "one thread of a working consumer hangs": [
    "consumers-stuck",
    (b) =>
      serve(
        b,
        when(({ id }) => id === 5, hang),
      ),
  ],
  "a slow consumer loses messages to a length limit": [
    "messages-dropped",
    (b) => serve(b, takes(b, 4), { prefetch: 1, maxLength: 10 }),
  ],
  "Spring: a listener waits for a queue that nobody declares": [
    "clients-refused",
    (b) => b.every(5, () => b.refuse("no-queue", { isProbe: true })),
  ],
  "Service Bus: a rule has never matched": ["messages-unroutable", (b) => topic(b, () => false)],
};

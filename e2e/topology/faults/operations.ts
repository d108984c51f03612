// Every operation that changes state: what it needs, how its effect is seen, and a later change of the same thing.
import type {
  ServiceBusClient,
  ServiceBusReceivedMessage,
  ServiceBusReceiver,
  ServiceBusSessionReceiver,
} from "@azure/service-bus";
import type { ConfirmChannel } from "amqplib";
import { drain } from "../../harness/amqplib/drain.ts";
import { publish } from "../../harness/amqplib/logins.ts";
import { receiveOne } from "../../harness/servicebus/namespace.ts";
import { type Clients, SureFailure, Violation } from "./clients.ts";

type Step = (clients: Clients) => Promise<unknown>;

/** A thing that operations change. */
interface Thing {
  readonly create?: Step;
  /** Must leave it as it is. */
  read(clients: Clients): Promise<string>;
  /** Receives all its messages as the next client would. Rejects while one is hidden or locked. */
  readonly consume?: Step;
}

export interface Operation extends Thing {
  readonly run: Step;
  /** What `read` finds when the operation has taken effect once. */
  readonly done: string;
  /** What it may also find if the client was told no outcome. */
  readonly between?: string;
  /** If a gateway dies: what `read` finds when another has repeated the work, and what replaces {@link kept}. */
  readonly afterCrash?: { readonly repeated: string; readonly kept: RegExp };
  /** After a failure the client repeats it, and must then find `done`. */
  readonly isRepeated?: true;
  /** The next change of the same thing. */
  readonly later: Step;
  /** What must be found after it, whenever the operation's requests arrive. */
  readonly kept: RegExp;
}

const inChannel =
  (work: (channel: ConfirmChannel, name: string) => Promise<unknown>): Step =>
  (clients) =>
    clients.channel((channel) => work(channel, clients.name));
const inSdk =
  (work: (client: ServiceBusClient, name: string, connected: () => Promise<void>) => Promise<unknown>): Step =>
  (clients) =>
    clients.sdk((client) => work(client, clients.name, () => clients.connected()));
const ignoreMissing = (error: unknown): void => {
  if (!(error instanceof SureFailure)) throw error;
};

/** Has `later`, and no word twice. */
const LATER_ONCE = /^(?!.*\b(\w+)\b.*\b\1\b).*\blater\b/;

function requireSame(received: readonly unknown[], expected: readonly unknown[]): void {
  if (`${received}` !== `${expected}`) throw new Violation(`received "${received}" in place of "${expected}"`);
}

// --- queues ---

/** A queue with these messages, whose dead letters go to a second queue. */
function queue(texts: string, args: object = {}) {
  const declare = (channel: ConfirmChannel, name: string) =>
    channel.assertQueue(name, { arguments: args, deadLetterExchange: "", deadLetterRoutingKey: `${name}-other` });
  const create = inChannel(async (channel, name) => {
    await channel.assertQueue(`${name}-other`);
    if (texts !== "missing") await declare(channel, name);
    for (const text of texts === "missing" ? [] : (texts.match(/\w+/g) ?? [])) await publish(channel, "", name, text);
  });
  const read = async (each: Clients) =>
    `${await each.texts(`queues/%2F/${each.name}`)}|${await each.texts(`queues/%2F/${each.name}-other`)}`;
  const later = inChannel((channel, name) => declare(channel, name).then(() => publish(channel, "", name, "later")));
  const consume: Step = async (each) => {
    const stored = await each.texts(`queues/%2F/${each.name}`);
    requireSame(await each.channel((channel) => drain(channel, each.name)), stored.match(/\w+/g) ?? []);
  };
  return { create, read, consume, later, kept: LATER_ONCE, declare: inChannel(declare) };
}

/** The answer to a passive declare proves that the settlement was processed. */
const settling = (how: "ack" | "reject"): Step =>
  inChannel(async (channel, name) => {
    const message = await channel.get(name);
    if (message === false) throw new Error("the queue is empty");
    channel[how](message, false);
    await channel.checkQueue(name);
  });

const missing = (error: unknown): string => ignoreMissing(error) ?? "missing";
const STREAM = { "x-queue-type": "stream" };
const declareStream = inChannel((channel, name) => channel.assertQueue(name, { arguments: STREAM }));
const stream = (exists: boolean) => ({
  read: (each: Clients) =>
    each.channel(async (channel) => `${(await channel.checkQueue(each.name)).messageCount}`).catch(missing),
  create: exists ? declareStream : async () => undefined,
  later: (each: Clients) =>
    declareStream(each).then(() => inChannel((to, name) => publish(to, "", name, "later"))(each)),
  kept: /^[12]$/,
});

// --- routing ---

/** A queue and an exchange of the same name. `read` says whether a message gets from the exchange to the queue. */
function route(kind: string, isBound: boolean, through: "queue" | "exchange" = "queue") {
  const bind = inChannel(async (channel, name) => {
    await channel.assertExchange(name, kind);
    await (through === "queue" ? channel.bindQueue(name, name, "key") : channel.bindExchange(`${name}-2`, name, "key"));
  });
  const unbind = inChannel((channel, name) =>
    through === "queue" ? channel.unbindQueue(name, name, "key") : channel.unbindExchange(`${name}-2`, name, "key"),
  );
  const create: Step = async (each) => {
    await inChannel(async (channel, name) => {
      await channel.assertQueue(name);
      await channel.assertExchange(name, kind);
      if (through === "exchange") await channel.assertExchange(`${name}-2`, "fanout");
      if (through === "exchange") await channel.bindQueue(name, `${name}-2`, "");
    })(each);
    if (isBound) await bind(each);
  };
  const read = (each: Clients) =>
    each
      .channel(async (channel) => {
        await channel.checkExchange(each.name);
        await drain(channel, each.name);
        await publish(channel, each.name, "key", "probe");
        return (await drain(channel, each.name)).join(" ") || "unbound";
      })
      .catch(missing);
  return isBound
    ? { create, read, run: unbind, done: "unbound", later: bind, kept: /^probe$/ }
    : { create, read, run: bind, done: "probe", later: unbind, kept: /^unbound$/ };
}

/** A definition of the management API, which has one of two values. */
function definition(
  path: (name: string) => string,
  bodies: readonly [object, object] | ((name: string) => readonly [object, object]),
  value: (found: never) => string,
) {
  const put =
    (index: 0 | 1): Step =>
    (each) =>
      each.http("PUT", path(each.name), (typeof bodies === "function" ? bodies(each.name) : bodies)[index]);
  const read = async (each: Clients) => {
    const found = await each.get(path(each.name));
    // Cast: each caller knows the shape of its own JSON.
    return found === undefined ? "missing" : value(found as never);
  };
  const common = { read, later: put(1), kept: /^later$/ };
  const remove: Step = (each) => each.http("DELETE", path(each.name));
  return {
    put: { ...common, run: put(0), done: "first" },
    delete: { ...common, create: put(0), run: remove, done: "missing" },
  };
}

const policy = definition(
  (name) => `policies/%2F/${name}`,
  [
    { pattern: "first", definition: { expires: 1 } },
    { pattern: "later", definition: { expires: 1 } },
  ],
  ({ pattern }) => pattern,
);
const retention = definition(
  (name) => `policies/%2F/${name}`,
  (name) => [
    { pattern: `^${name}$`, definition: { "max-age": "1h" } },
    { pattern: `^${name}$`, definition: { "max-age": "2h" } },
  ],
  () => "",
);
const user = definition(
  (name) => `users/${name}`,
  [
    { password: "secret", tags: "management" },
    { password: "secret", tags: "monitoring" },
  ],
  ({ tags }) => (`${tags}` === "management" ? "first" : "later"),
);
const vhost = definition(
  (name) => `vhosts/${name}`,
  [{ description: "first" }, { description: "later" }],
  ({ description }) => description,
);
const rule = definition(
  (name) => `servicebus/${name}%2FSubscriptions%2Fs/rules/r`,
  [{ filter: "first = 1" }, { filter: "later = 1" }],
  () => "",
);

// --- Service Bus ---

const withIds = (words: string) => words.split(" ").map((body) => ({ body, messageId: body, sessionId: "s" }));
const DETECTING = { RequiresDuplicateDetection: true };

const NO_RENEWAL = { maxAutoLockRenewalDurationInMs: 0 };

/**
 * Completes every message that is not scheduled. In a session they must come in order, elsewhere by the end of their
 * locks.
 */
async function completeAll(receiver: ServiceBusReceiver, isOrdered: boolean): Promise<void> {
  const stored = await receiver.peekMessages(20);
  const active = stored.filter(({ state }) => state === "active").map(({ body }) => `${body}`);
  const received: string[] = [];
  while (received.length < active.length) {
    const message = await receiveOne(receiver);
    received.push(`${message.body}`);
    await receiver.completeMessage(message);
  }
  requireSame(isOrdered ? received : received.sort(), isOrdered ? active : active.sort());
  for (const number of numbersOf(stored.filter(({ state }) => state === "deferred")))
    for (const message of await receiver.receiveDeferredMessages(number)) await receiver.completeMessage(message);
}

/** A Service Bus queue with these messages. `read` adds its dead letters. */
function entity(texts: string, own: object = {}) {
  const isSession = "RequiresSession" in own;
  const put: Step = (each) => {
    const properties = { LockDuration: isSession ? each.sessionLock : each.messageLock, ...own };
    return each.http("PUT", `servicebus/${each.name}`, { kind: "queue", properties });
  };
  const consume = inSdk(async (client, name) =>
    completeAll(isSession ? await client.acceptSession(name, "s") : client.createReceiver(name), isSession),
  );
  const send = (words: string) =>
    inSdk(async (client, name, connected) => {
      const sender = client.createSender(name);
      await sender.createMessageBatch().then(connected);
      await sender.sendMessages(withIds(words));
    });
  const create: Step = async (each) => {
    if (texts !== "missing") await put(each);
    if (texts !== "missing" && texts !== "") await send(texts)(each);
  };
  const read = async (each: Clients) =>
    `${await each.texts(`servicebus/${each.name}`)}|${await each.texts(`servicebus/${each.name}%2F$deadletterqueue`)}`;
  const later: Step = (each) =>
    put(each)
      .catch(ignoreMissing)
      .then(() => send("later")(each));
  return { create, read, consume, later, kept: LATER_ONCE, put, send };
}

const locked = (settle: (receiver: ServiceBusReceiver, message: ServiceBusReceivedMessage) => Promise<unknown>) =>
  inSdk(async (client, name, connected) => {
    const receiver = client.createReceiver(name, NO_RENEWAL);
    const [message] = await receiver.receiveMessages(1, { maxWaitTimeInMs: 20_000 });
    if (message === undefined) throw new Error("no message has arrived");
    await connected();
    await settle(receiver, message);
  });

/**
 * A call by the holder of a session and of its first message. Whatever the outcome, the holder then gets the first
 * active message.
 */
function sessionCall(
  done: string,
  call: (session: ServiceBusSessionReceiver, message: ServiceBusReceivedMessage) => Promise<unknown>,
): Operation {
  const run = inSdk(async (client, name, connected) => {
    const session = await client.acceptSession(name, "s", NO_RENEWAL);
    const message = await receiveOne(session);
    await connected();
    const calling = call(session, message);
    await Promise.allSettled([calling]);
    try {
      const [next] = await session.receiveMessages(1, { maxWaitTimeInMs: 20_000 });
      const first = (await session.peekMessages(2)).find(({ state }) => state === "active");
      requireSame([next?.body], [first?.body]);
    } catch (error) {
      // The session may have ended with its gateway.
      if (error instanceof Violation) throw error;
    }
    await calling;
  });
  return { ...entity("a b", { RequiresSession: true }), run, done };
}

const inSession = <T>(each: Clients, work: (state: (text?: string) => Promise<string>) => Promise<T>) =>
  each.sdk(async (client) => {
    const session = await client.acceptSession(each.name, "s", NO_RENEWAL);
    await session.getSessionState();
    await each.connected();
    return await work(async (text) => `${await (text ? session.setSessionState(text) : session.getSessionState())}`);
  });

const subscription: Step = async (each) => {
  await each.http("PUT", `servicebus/${each.name}`, { kind: "topic" });
  await each.http("PUT", `servicebus/${each.name}%2FSubscriptions%2Fs`, { kind: "subscription" });
};
const readRule = async (each: Clients) =>
  /first|later/.exec(JSON.stringify(await each.get(`servicebus/${each.name}%2FSubscriptions%2Fs`)))?.[0] ?? "missing";
const TOMORROW = new Date(Date.now() + 86_400_000);

/** The peek opens the link to `$management`, which senders and receivers share. */
const managing = (
  work: (client: ServiceBusClient, name: string, peeked: ServiceBusReceivedMessage[]) => Promise<unknown>,
) =>
  inSdk(async (client, name, connected) => {
    const peeked = await client.createReceiver(name).peekMessages(10);
    await connected();
    await work(client, name, peeked);
  });
const numbersOf = (messages: ServiceBusReceivedMessage[]) =>
  messages.flatMap(({ sequenceNumber }) => sequenceNumber ?? []);
const schedule = managing((client, name) => client.createSender(name).scheduleMessages(withIds("a b c"), TOMORROW));

const QUEUE_XML = "<entry><content><QueueDescription/></content></entry>";

/** A request that removes the queue `q` of the run's own namespace, or its message. */
function removal(method: string, path: string, done: string): Operation {
  const fill =
    (text: string): Step =>
    async (each) => {
      await each.namespace("PUT", "q", QUEUE_XML).catch(ignoreMissing);
      await each.namespace("POST", "q/messages", text);
    };
  const read = (each: Clients) => each.texts(`servicebus/${each.name}:q`);
  return {
    create: fill("a"),
    read,
    run: (each) => each.namespace(method, path),
    done,
    later: fill("later"),
    kept: LATER_ONCE,
  };
}

const QUORUM = { "x-queue-type": "quorum" };

/** `ranked`: the arguments of such a queue with priorities. */
function queueOperations(suffix: string, plain: object, ranked: object): Record<string, Operation> {
  const rows: Record<string, Operation> = {
    "queue.declare": { ...queue("missing", plain), run: queue("missing", plain).declare, done: "|" },
    "queue.delete": {
      ...queue("a", plain),
      run: inChannel((channel, name) => channel.deleteQueue(name)),
      done: "missing|",
    },
    "queue.purge": {
      ...queue("a b", plain),
      run: inChannel((channel, name) => channel.purgeQueue(name)),
      done: "|",
      between: "b|",
    },
    "basic.publish": {
      ...queue("a", plain),
      run: inChannel((channel, name) => publish(channel, "", name, "b")),
      done: "a b|",
    },
    "basic.publish to a new priority": {
      ...queue("a", ranked),
      run: inChannel(async (channel, name) => {
        channel.sendToQueue(name, Buffer.from("b"), { priority: 5 });
        await channel.waitForConfirms();
      }),
      done: "b a|",
    },
    "basic.ack of a priority": {
      ...queue("b", ranked),
      create: async (each) => {
        await queue("b", ranked).create(each);
        await inChannel(async (channel, name) => {
          channel.sendToQueue(name, Buffer.from("a"), { priority: 5 });
          await channel.waitForConfirms();
        })(each);
      },
      run: settling("ack"),
      done: "b|",
    },
    "basic.ack": { ...queue("a b", plain), run: settling("ack"), done: "b|" },
    // The guarantees list this repeat: the dead letter is stored before the original is removed.
    "basic.reject": {
      ...queue("a b", plain),
      run: settling("reject"),
      done: "b|a",
      between: "a b|a",
      afterCrash: { repeated: "b|a a", kept: /^(a b later\|a|b later\|a( a)?)$/ },
      kept: /^b later\|a( a)?$/,
    },
  };
  return Object.fromEntries(Object.entries(rows).map(([name, row]) => [name + suffix, row]));
}

export const OPERATIONS: Readonly<Record<string, Operation>> = {
  ...queueOperations("", {}, { "x-max-priority": 5 }),
  ...queueOperations(" (quorum)", QUORUM, QUORUM),
  "queue.declare of a stream": { ...stream(false), run: declareStream, done: "0" },
  "queue.delete of a stream": {
    ...stream(true),
    run: inChannel((channel, name) => channel.deleteQueue(name)),
    done: "missing",
  },
  "basic.publish to a stream": {
    ...stream(true),
    run: inChannel((channel, name) => publish(channel, "", name, "a")),
    done: "1",
  },
  "basic.publish with a delay": {
    ...queue(""),
    create: async (each) => {
      await queue("").create(each);
      await inChannel(async (channel, name) => {
        await channel.assertExchange(name, "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
        await channel.bindQueue(name, name, "");
      })(each);
    },
    run: inChannel(async (channel, name) => {
      channel.publish(name, "", Buffer.from("a"), { headers: { "x-delay": 3_600_000 } });
      await channel.waitForConfirms();
    }),
    read: async (each) => `${(await each.get(`exchanges/%2F/${each.name}/delayed`))?.messages}`,
    done: "1",
    kept: /^[01]$/,
  },
  "queue.bind": route("topic", false),
  "queue.unbind": route("topic", true),
  "queue.bind to a headers exchange": route("headers", false),
  "exchange.bind": route("direct", false, "exchange"),
  "exchange.unbind": route("direct", true, "exchange"),
  "exchange.declare": {
    ...route("direct", true),
    create: inChannel((channel, name) => channel.assertQueue(name)),
    run: inChannel((channel, name) => channel.assertExchange(name, "direct")),
  },
  "exchange.delete": {
    ...route("direct", true),
    run: inChannel((channel, name) => channel.deleteExchange(name)),
    done: "missing",
  },
  "an AMQP 1.0 transaction": {
    ...queue("a b"),
    run: (each) =>
      each.transaction(false, async (client, id) => {
        const [source, target] = [await client.receiver(each.name, 1), await client.sender(`${each.name}-other`)];
        client.accept(await client.take(source), id);
        await client.send(target, "a", id);
      }),
    done: "b|a",
  },
  "an AMQP 1.0 purge": {
    ...queue("a b"),
    run: (each) => each.manage("DELETE", `/queues/${each.name}/messages`),
    done: "|",
    between: "b|",
  },
  "an AMQP 1.0 deletion of a queue": {
    ...queue("a"),
    run: (each) => each.manage("DELETE", `/queues/${each.name}`),
    done: "missing|",
  },
  "an AMQP 1.0 deletion of an exchange": {
    ...route("direct", true),
    run: (each) => each.manage("DELETE", `/exchanges/${each.name}`),
    done: "missing",
  },
  "DELETE of a queue": {
    ...queue("a"),
    run: (each) => each.http("DELETE", `queues/%2F/${each.name}`),
    done: "missing|",
  },
  "DELETE of a queue's contents": {
    ...queue("a b"),
    run: (each) => each.http("DELETE", `queues/%2F/${each.name}/contents`),
    done: "|",
    between: "b|",
  },
  "PUT of a policy": policy.put,
  "DELETE of a policy": policy.delete,
  "PUT of a stream's retention": {
    ...retention.put,
    create: declareStream,
    read: async (each) => ({ 3600: "first", 7200: "later" })[(await each.stream())?.max_age / 1e9] ?? "none",
  },
  "PUT of a user": user.put,
  "DELETE of a user": user.delete,
  // Its description is a setting, which is written after the virtual host and deleted before it.
  "PUT of a virtual host": { ...vhost.put, between: "" },
  "DELETE of a virtual host": { ...vhost.delete, between: "" },
  "POST of a move": {
    ...queue("a"),
    run: (each) => each.http("POST", `queues/%2F/${each.name}/move`, { to_queue: `${each.name}-other` }),
    done: "|a",
  },
  "the command queue purge": {
    ...queue("a b"),
    run: (each) => each.command("queue", "purge", each.name),
    done: "|",
    between: "b|",
  },
  "the command publish": {
    ...queue("a"),
    run: (each) => each.command("publish", "", each.name, "--body", "b"),
    done: "a b|",
  },
  "the command user set": {
    ...user.put,
    run: (each) => each.command("user", "set", each.name, "--password", "secret", "--tags", "management"),
  },
  "the creation of an entity": { ...entity("missing"), run: entity("missing").put, done: "|" },
  "the deletion of an entity": {
    ...entity("a"),
    run: (each) => each.http("DELETE", `servicebus/${each.name}`),
    done: "missing|missing",
  },
  "a Service Bus send": { ...entity("a"), run: entity("").send("b"), done: "a b|" },
  "a Service Bus batch": { ...entity("a"), run: entity("").send("b c"), done: "a b c|" },
  "a Service Bus batch with duplicate detection": {
    ...entity("a", DETECTING),
    run: entity("").send("b a c"),
    done: "a b c|",
    isRepeated: true,
  },
  "scheduled messages": { ...entity("", DETECTING), run: schedule, done: "a b c|", isRepeated: true },
  "the cancellation of scheduled messages": {
    ...entity(""),
    create: (each) =>
      entity("", DETECTING)
        .create(each)
        .then(() => schedule(each)),
    run: managing(
      async (client, name, peeked) =>
        peeked.length > 0 && client.createSender(name).cancelScheduledMessages(numbersOf(peeked)),
    ),
    done: "|",
    isRepeated: true,
  },
  "the removal of a rule by a rule manager": {
    ...rule.delete,
    create: (each) => subscription(each).then(() => rule.put.run(each)),
    run: inSdk(async (client, name, connected) => {
      const manager = client.createRuleManager(name, "s");
      await manager.listRules().next().then(connected);
      await manager.deleteRule("r");
    }),
    read: readRule,
  },
  "the deletion of an entity by an administration client": removal("DELETE", "q", "missing"),
  "DELETE of $messages": removal("DELETE", "$messages", ""),
  "DELETE of $entities": removal("DELETE", "$entities", "missing"),
  "the first entity of a namespace": {
    ...removal("DELETE", "q", ""),
    create: async () => undefined,
    run: (each) => each.namespace("PUT", "q", QUEUE_XML),
  },
  "POST of $reset": { ...removal("POST", "$reset", "missing"), between: "" },
  complete: { ...entity("a b"), run: locked((receiver, message) => receiver.completeMessage(message)), done: "b|" },
  "dead-letter": { ...entity("a b"), run: locked((to, message) => to.deadLetterMessage(message)), done: "b|a" },
  "abandon with changed properties": {
    ...entity("a"),
    run: locked((receiver, message) => receiver.abandonMessage(message, { tries: 1 })),
    done: "a|",
  },
  defer: { ...entity("a"), run: locked((receiver, message) => receiver.deferMessage(message)), done: "a|" },
  "a Service Bus transaction": {
    ...entity("a", DETECTING),
    run: (each) =>
      each.transaction(true, async (client, id) => {
        const [source, target] = [await client.receiver(each.name, 1, true), await client.sender(each.name)];
        await client.settle(await client.take(source), id, { type: "accepted" });
        for (const text of ["b", "c"]) await client.send(target, text, id, text);
      }),
    done: "b c|",
  },
  "complete in a session": sessionCall("b|", (session, message) => session.completeMessage(message)),
  "dead-letter in a session": sessionCall("b|a", (session, message) => session.deadLetterMessage(message)),
  "abandon in a session": sessionCall("a b|", (session, message) => session.abandonMessage(message)),
  "defer in a session": sessionCall("a b|", (session, message) => session.deferMessage(message)),
  "the renewal of a session": sessionCall("a b|", async (session, message) => {
    await session.renewSessionLock().catch(() => session.renewSessionLock());
    await session.abandonMessage(message);
  }),
  "a session's state": {
    create: entity("", { RequiresSession: true }).put,
    read: (each) => inSession(each, (state) => state()),
    run: (each) => inSession(each, (state) => state("first")),
    done: "first",
    later: (each) => inSession(each, (state) => state("later")),
    kept: /^later$/,
  },
  "PUT of a rule": { ...rule.put, create: subscription, read: readRule },
  "DELETE of a rule": {
    ...rule.delete,
    create: (each) => subscription(each).then(() => rule.put.run(each)),
    read: readRule,
  },
};

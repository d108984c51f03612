// Receiving links on exchanges: two gateways, rhea with the sources that JMS clients send, messages of AMQP 0-9-1.
import type { ConfirmChannel } from "amqplib";
import { type Connection, filter as filters, types } from "rhea";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connectTo, openReceiver, openSender, type Received, send } from "../harness/rhea/links.ts";
import { Fleet, publish } from "../harness/sites/fleet.ts";

let fleet: Fleet;
let channel: ConfirmChannel;
beforeAll(async () => {
  fleet = await Fleet.start(2);
});
beforeEach(async () => {
  channel = await fleet.confirms(0);
  await channel.assertExchange("news", "topic");
});
afterEach(async () => {
  await channel.deleteExchange("news");
  await fleet.disconnect();
});
afterAll(releaseAll);

/** A connection to a gateway, by a client that calls itself so. */
function connect(gateway: number, container = "client"): Promise<Connection> {
  return connectTo(fleet.gateway(gateway).port, { container_id: container });
}

interface Wanted {
  readonly address?: string;
  readonly capabilities?: readonly string[];
  readonly isDurable?: boolean;
  readonly selector?: string;
}

/** A link as JMS clients attach it. */
function subscribe(connection: Connection, name: string, wanted: Wanted = {}): Promise<Received> {
  const { address = "news", capabilities = [], isDurable = false, selector } = wanted;
  const lifetime = isDurable ? { durable: 2, expiry_policy: "never" } : { expiry_policy: "link-detach" };
  const filter = selector === undefined ? undefined : filters.selector(selector);
  const source = { address, distribution_mode: "copy", capabilities: ["topic", ...capabilities], ...lifetime, filter };
  return openReceiver(connection, { name, source });
}

const DURABLE: Wanted = { isDurable: true };
const SHARED: Wanted = { capabilities: ["shared"] };
const SHARED_DURABLE: Wanted = { ...SHARED, ...DURABLE };
const SHARED_BY_ALL: Wanted = { capabilities: ["shared", "global"], isDurable: true };

async function say(...texts: string[]): Promise<void> {
  for (const text of texts) await publish(channel, "news", "a.b", text);
}

/** Leaves without giving the subscription up; resolves when the broker has answered. */
async function detach({ receiver }: Received): Promise<void> {
  const answered = new Promise((resolve) => receiver.once("receiver_close", resolve));
  receiver.detach();
  await answered;
}

/** Gives the subscription up. */
async function close({ receiver }: Received): Promise<void> {
  const answered = new Promise((resolve) => receiver.once("receiver_close", resolve));
  receiver.close();
  await answered;
}

/** Attaches without a source, and closes: what JMS clients do to unsubscribe. Throws what is refused. */
async function unsubscribe(connection: Connection, name: string, capabilities: readonly string[] = []): Promise<void> {
  const opening = openReceiver(connection, { name, desired_capabilities: capabilities, credit_window: 0 });
  const receiver = connection.find_receiver((link: { readonly name: string }) => link.name === name);
  // rhea writes the attach at the end of this turn.
  // Cast: rhea's types omit the attach frame.
  Object.assign((receiver as unknown as { local: { attach: object } }).local.attach, { source: null });
  const opened = await opening;
  await close(opened);
  if (opened.receiver.error) throw opened.receiver.error;
}

it("every link gets the messages published after its attach, through any gateway and protocol", async () => {
  const receivers = [await subscribe(await connect(0), "s"), await subscribe(await connect(1), "s")];
  await say("old");
  expect(await send(await openSender(await connect(1), "/exchanges/news/x"), { body: "new" })).toBe("accepted");
  for (const { texts } of receivers) await expect.poll(() => texts).toEqual(["old", "new"]);
});

it("a message without subscribers is accepted from clients that address a topic", async () => {
  const connection = await connect(0);
  const topic = await openSender(connection, { target: { address: "news", capabilities: ["topic"] } });
  expect(await send(topic, { body: "1" })).toBe("accepted");
  const anonymous = await openSender(connection, { target: {} });
  const annotated = { to: "news", message_annotations: { "x-opt-jms-dest": types.wrap_byte(1) }, body: "2" };
  expect(await send(anonymous, annotated)).toBe("accepted");
  expect(await send(anonymous, { to: "news", body: "3" })).toBe("released");
});

describe("an address", () => {
  it.each([
    ["topic", "/exchanges/x/a.*", ["a.b"]],
    ["topic", "x/a.#", ["a", "a.b"]],
    ["topic", "x", ["a", "a.b", "c"]],
    ["direct", "x/a", ["a"]],
    ["fanout", "/exchanges/x", ["a", "a.b", "c"]],
  ])("of a %s exchange: %s gets %o", async (kind, address, expected) => {
    await channel.assertExchange("x", kind);
    const { texts } = await subscribe(await connect(1), "s", { address });
    for (const key of ["a", "a.b", "c"]) await publish(channel, "x", key, key);
    await publish(channel, "x", expected[0] ?? "", "last");
    await expect.poll(() => texts).toEqual([...expected, "last"]);
    await channel.deleteExchange("x");
  });

  it("may be that of an exchange which is always there", async () => {
    const { texts } = await subscribe(await connect(1), "s", { address: "amq.topic/a.*" });
    await publish(channel, "amq.topic", "a.b", "text");
    await expect.poll(() => texts).toEqual(["text"]);
  });

  it("of a direct exchange needs a key", async () => {
    await channel.assertExchange("x", "direct");
    const refused = subscribe(await connect(0), "s", { address: "x" });
    await expect(refused).rejects.toMatchObject({ condition: "amqp:invalid-field" });
    await channel.deleteExchange("x");
  });

  it("that a queue also has means the exchange to clients that address a topic", async () => {
    await channel.assertQueue("news");
    const { texts } = await subscribe(await connect(0), "s");
    await say("published");
    await expect.poll(() => texts).toEqual(["published"]);
    await channel.deleteQueue("news");
  });
});

describe("a subscription whose expiry-policy is", () => {
  it.each([
    ["session-end", []],
    ["session-end", ["shared"]],
    ["connection-close", []],
  ])(
    "%s, with %o, keeps messages while its link is detached, and ends in time",
    async (expiry_policy, capabilities) => {
      const connection = await connect(1);
      const source = { address: "news", expiry_policy, capabilities };
      const first = await openReceiver(connection, { name: "s", source });
      expect(first.receiver.source).toMatchObject({ expiry_policy });
      await detach(first);
      await say("meanwhile");
      const session = expiry_policy === "session-end" ? connection : connection.create_session();
      if (session !== connection) (session as { begin(): void }).begin();
      const second = await openReceiver(session as Connection, { name: "s", source });
      await say("after");
      await expect.poll(() => second.texts).toEqual(["meanwhile", "after"]);
      await detach(second);
      connection.close();
      await say("lost");
      const third = await openReceiver(await connect(1), { name: "s", source });
      await say("last");
      await expect.poll(() => third.texts).toEqual(["last"]);
    },
  );
});

describe("a durable subscription", () => {
  it("keeps messages while its client is away, on any gateway, until it is closed", async () => {
    const first = await subscribe(await connect(0), "sub", DURABLE);
    const { source } = first.receiver;
    expect(source).toMatchObject({ expiry_policy: "never", capabilities: ["topic"], distribution_mode: "copy" });
    await detach(first);
    await say("while away");
    const second = await subscribe(await connect(1), "sub", DURABLE);
    await expect.poll(() => second.texts).toEqual(["while away"]);
    await close(second);
    await say("lost");
    const third = await subscribe(await connect(0), "sub", DURABLE);
    await say("after");
    await expect.poll(() => third.texts).toEqual(["after"]);
    await close(third);
  });

  it("moves to its container's latest link, and is separate for another container", async () => {
    const first = await subscribe(await connect(0), "sub", DURABLE);
    const stolen = new Promise((resolve) => first.receiver.once("receiver_close", resolve));
    const second = await subscribe(await connect(1), "sub", DURABLE);
    await stolen;
    expect(first.receiver.error).toMatchObject({ condition: "amqp:link:stolen" });
    const other = await subscribe(await connect(0, "other"), "sub", DURABLE);
    await say("text");
    for (const { texts } of [second, other]) await expect.poll(() => texts).toEqual(["text"]);
    expect(first.texts).toEqual([]);
    for (const each of [second, other]) await close(each);
  });

  it("has one link after simultaneous attaches on two gateways, and loses nothing", async () => {
    for (let round = 0; round < 5; round++) {
      const connections = [await connect(0), await connect(1)];
      // The one that the other has displaced may have been attached by then, or not.
      const links = connections.map((connection) => subscribe(connection, "sub", DURABLE).catch(() => undefined));
      const attached = (await Promise.all(links)).filter((link) => link !== undefined);
      const open = (): Received[] => attached.filter(({ receiver }) => !receiver.is_closed());
      await until(() => open().length === 1);
      await say(`${round}`);
      const left = open()[0] as Received;
      await expect.poll(() => left.texts).toEqual([`${round}`]);
      await close(left);
    }
  });

  it("that is global is shared by all containers, and locked while in use", async () => {
    const wanted = { capabilities: ["global"], isDurable: true };
    const first = await subscribe(await connect(0), "sub", wanted);
    const second = subscribe(await connect(1, "other"), "sub", wanted);
    await expect(second).rejects.toMatchObject({ condition: "amqp:resource-locked" });
    await detach(first);
    await close(await subscribe(await connect(1, "other"), "sub", wanted));
  });
});

describe("a shared subscription", () => {
  it.each([
    ["of a container", SHARED, "client"],
    ["of all containers", { capabilities: ["shared", "global"] }, "other"],
    ["that is durable", SHARED_DURABLE, "client"],
  ])("%s gives each message to one of its links", async (_, wanted, container) => {
    const receivers = [
      await subscribe(await connect(0), "sub", wanted),
      await subscribe(await connect(1, container), "sub|2", wanted),
    ];
    const texts = Array.from({ length: 40 }, (_, n) => `${n}`);
    await say(...texts);
    const received = (): string[] => receivers.flatMap((receiver) => receiver.texts);
    await expect.poll(() => received().sort()).toEqual([...texts].sort());
    expect(receivers.every((receiver) => receiver.texts.length > 0)).toBe(true);
    for (const each of receivers) await close(each);
  });

  it("ends with its last link unless it is durable", async () => {
    const first = await subscribe(await connect(0), "sub", SHARED);
    const second = await subscribe(await connect(1), "sub|2", SHARED);
    await detach(first);
    await say("to the second");
    await expect.poll(() => second.texts).toEqual(["to the second"]);
    await detach(second);
    await say("lost");
    const third = await subscribe(await connect(0), "sub", SHARED);
    await say("to the third");
    await expect.poll(() => third.texts).toEqual(["to the third"]);
  });

  it("is not to be had alone, nor one that is had alone by links that share", async () => {
    const shared = await subscribe(await connect(0), "sub", SHARED_DURABLE);
    const alone = subscribe(await connect(1), "sub", DURABLE);
    await expect(alone).rejects.toMatchObject({ condition: "amqp:resource-locked" });
    await close(shared);
    await close(await subscribe(await connect(1), "sub", DURABLE));
  });
});

describe("a selector", () => {
  const select = (texts: readonly string[]): Promise<unknown> =>
    Promise.all(
      texts.map((text) => channel.publish("news", "a", Buffer.from(text), { headers: { number: Number(text) } })),
    );

  it("picks messages before they take credit", async () => {
    const connection = await connect(1);
    const source = { address: "news", capabilities: ["topic"], filter: filters.selector("number > 95") };
    const { receiver, texts } = await openReceiver(connection, { name: "s", source, credit_window: 0 });
    expect(receiver.source.filter).toHaveProperty("jms-selector");
    await select(Array.from({ length: 100 }, (_, n) => `${n}`));
    receiver.add_credit(2);
    await expect.poll(() => texts).toEqual(["96", "97"]);
    receiver.drain_credit();
    receiver.add_credit(2);
    await expect.poll(() => texts).toEqual(["96", "97", "98", "99"]);
  });

  it("of no-local leaves out the client's own messages", async () => {
    const connection = await connect(0);
    const filter = { "no-local": types.wrap_described([], 0x0000468c00000003) };
    const { texts } = await openReceiver(connection, { name: "s", source: { address: "news", filter } });
    expect(await send(await openSender(connection, "news"), { body: "own" })).toBe("accepted");
    expect(await send(await openSender(await connect(1, "other"), "news"), { body: "other" })).toBe("accepted");
    await say("0-9-1");
    await expect.poll(() => texts).toEqual(["other", "0-9-1"]);
  });

  it("that changes recreates the subscription, unless it is in use", async () => {
    const first = await subscribe(await connect(0), "sub", { ...SHARED_DURABLE, selector: "number = 1" });
    const wanted = { ...SHARED_DURABLE, selector: "number = 2" };
    const second = subscribe(await connect(1), "sub|2", wanted);
    await expect(second).rejects.toMatchObject({ condition: "amqp:resource-locked" });
    await detach(first);
    await select(["1", "2"]);
    await channel.waitForConfirms();
    const third = await subscribe(await connect(1), "sub|2", wanted);
    await select(["1", "2"]);
    await expect.poll(() => third.texts).toEqual(["2"]);
    await close(third);
  });

  it("that is none is refused with the place of its mistake", async () => {
    const refused = subscribe(await connect(0), "s", { selector: "number ==" });
    await expect(refused).rejects.toMatchObject({ condition: "amqp:invalid-field", description: /position 7/ });
  });
});

describe("an attach without a source", () => {
  it.each([
    ["a subscription", "sub", "sub", DURABLE, []],
    ["a shared one", "sub|2", "sub", SHARED_DURABLE, []],
    ["one of all containers", "sub|global", "sub|global", SHARED_BY_ALL, ["shared", "global"]],
  ] as const)("deletes %s when it is closed", async (_, link, name, wanted, capabilities) => {
    const first = await subscribe(await connect(0), link, wanted);
    const other = await connect(1);
    await expect(unsubscribe(other, name, capabilities)).rejects.toMatchObject({ condition: "amqp:resource-locked" });
    await detach(first);
    await say("lost");
    await unsubscribe(await connect(1), name, capabilities);
    await expect(unsubscribe(await connect(0), name, capabilities)).rejects.toMatchObject({
      condition: "amqp:not-found",
    });
    const again = await subscribe(await connect(0), link, wanted);
    await say("after");
    await expect.poll(() => again.texts).toEqual(["after"]);
    await close(again);
  });
});

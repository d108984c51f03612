// Messages that are stored together, on a nats-server that is stopped and killed while it does so.

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { needs } from "@amqp/harness/platform.ts";
import { confirmRefusal } from "@amqp/jetstream/internal";
import type { NatsConnection } from "@nats-io/nats-core";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { SERVICE_BUS_ROOT as ROOT } from "../../core/src/nats/provision/specs.ts";
import { isUnanswered } from "../../core/src/ports/jetstream.ts";
import { bytes, Lines, Outcomes, text, until } from "../../core/test/nats/harness.ts";
import type { NewMessage } from "../src/nats/batches.ts";
import { Store } from "../src/nats/store.ts";
import { NO_LISTENER } from "../src/nats/store-listener.ts";

let server: NatsServer;
let connections: readonly NatsConnection[];
let store: Store;
let log: Lines;

beforeEach(() => open());

async function open(limits = ""): Promise<void> {
  server = await startNats({ conf: `max_payload: 8MB\njetstream { ${limits} }` });
  const [publishing, delivering] = [await server.connect(), await server.connect()];
  connections = [publishing, delivering];
  log = new Lines();
  // Longer than any test waits: nothing here may need it.
  store = new Store({ publishing, delivering, stream: "SB", natsTimeout: 600_000, log });
  await store.open();
}

afterEach(async () => {
  await close();
  await server.stop();
});

async function close(): Promise<void> {
  await store.close();
  for (const connection of connections) await connection.close();
}

/** Stores a message for each of these subjects, as clients send them. */
function append(...names: readonly string[]): Promise<number | undefined> {
  return store.append(names.map(toMessage), { kind: "upkeep" });
}

function toMessage(name: string): NewMessage {
  return { subject: `${ROOT}.${name}`, payload: bytes(name) };
}

/** A message that is stored only where there is none on its subject. */
function once(name: string): NewMessage {
  return { ...toMessage(name), headers: { "Nats-Expected-Last-Subject-Sequence": "0" } };
}

async function stored(): Promise<string> {
  return (await store.browse(`${ROOT}.>`, 1, 1_000)).map(({ payload }) => text(payload)).join(" ");
}

it("answers every caller if the server is killed, and later stores the sends that waited", async () => {
  needs("POSIX signals");
  server.freeze();
  const sent = append("a", "b");
  await new Promise((resolve) => setTimeout(resolve, 50));
  const waiting = [append("c", "d"), append("e"), append("f", "g")];
  const underLock = store.append([toMessage("never"), toMessage("never")], { kind: "record" });
  const told = Promise.all([
    expect(sent).rejects.toSatisfy(isUnanswered),
    // Somebody else may have the lock when the server is there again.
    expect(underLock).rejects.toMatchObject({ timeout: false }),
  ]);
  await server.kill();
  await told;
  const late = append("h", "i");
  await server.restart();
  expect(await Promise.all([...waiting, late])).toEqual([2, 3, 5, 7]);
  expect(await stored()).toBe("c d e f g h i");
});

it("stores nothing that was decided under a lock until it knows whether the server has forgotten that", async () => {
  const [publishing] = connections as [NatsConnection];
  const delivering = await server.connect({ reconnectDelayHandler: () => 1_500 });
  const restarted = vi.fn();
  const slow = new Store(
    { publishing, delivering, stream: "SB", natsTimeout: 600_000, log },
    { ...NO_LISTENER, restarted },
  );
  await server.kill();
  await server.restart();
  await slow.append([toMessage("sent")], { kind: "upkeep" });
  expect(restarted).not.toHaveBeenCalled();
  for (const messages of [[toMessage("never")], [toMessage("never"), toMessage("never")]]) {
    await expect(slow.append(messages, { kind: "record" })).rejects.toMatchObject({ timeout: false });
  }
  await until(() => restarted.mock.calls.length > 0);
  await slow.append([toMessage("decided")], { kind: "record" });
  expect(await stored()).toBe("sent decided");
  await slow.close();
  await delivering.close();
});

it("answers every caller if the server pauses", async () => {
  needs("POSIX signals");
  server.freeze();
  const all = [append("a", "b"), append("c", "d")];
  await new Promise((resolve) => setTimeout(resolve, 500));
  server.thaw();
  expect(await Promise.all(all)).toEqual([2, 4]);
});

it("stores nothing whose lock has ended while it waited for others", async () => {
  needs("POSIX signals");
  server.freeze();
  const first = append("a", "b");
  await new Promise((resolve) => setTimeout(resolve, 50));
  const late = store.append([toMessage("never"), toMessage("never")], {
    kind: "record",
    before: performance.now() + 200,
  });
  const told = expect(late).rejects.toMatchObject({ timeout: false });
  await new Promise((resolve) => setTimeout(resolve, 300));
  server.thaw();
  await first;
  await told;
  expect(await stored()).toBe("a b");
});

it("answers each where the store is closed", async () => {
  needs("POSIX signals");
  server.freeze();
  const sent = append("a", "b");
  await new Promise((resolve) => setTimeout(resolve, 50));
  const waiting = append("c", "d");
  const settled = Promise.allSettled([sent, waiting]);
  server.thaw();
  await close();
  await settled;
});

it("keeps the order in which single messages and several at once are stored", async () => {
  const outcomes = new Outcomes();
  const publish = (name: string, tag: number) => store.publish(`${ROOT}.${name}`, bytes(name), outcomes, tag);
  const send = (...names: string[]) => store.append(names.map(toMessage), { kind: "send" });
  publish("a", 1);
  await Promise.all([send("b", "c"), send("d"), send("e", "f")]);
  publish("g", 2);
  await send("h");
  await until(() => outcomes.of.size === 2);
  expect(await stored()).toBe("a b c d e f g h");
});

it("stores valid writes beside invalid ones", async () => {
  await store.append([once("taken")], { kind: "record" });
  const large = { subject: `${ROOT}.large`, payload: new Uint8Array(store.maxPayload) };
  const all = [
    append("a", "b"),
    store.append([toMessage("never"), once("taken")], { kind: "record" }),
    append("c"),
    store.append([toMessage("never"), large], { kind: "record" }),
    append("d", "e"),
    store.append([once("f"), toMessage("g")], { kind: "record" }),
    store.append([once("f"), toMessage("never")], { kind: "record" }),
    append("h"),
  ];
  const outcomes = await Promise.allSettled(all);
  const [refused] = outcomes.splice(3, 1);
  expect(refused).toMatchObject({ status: "rejected", reason: { timeout: false } });
  expect(outcomes.map((each) => each.status === "fulfilled" && each.value)).toEqual([
    3,
    undefined,
    4,
    6,
    8,
    undefined,
    9,
  ]);
  expect(await stored()).toBe("taken a b c d e f g h");
});

it("the outcome is unknown if the server stopped while it wrote the batch", async () => {
  const error = { code: 503, err_code: 10077, description: "store is closed" };
  connections[0]?.subscribe("stopping", {
    callback: (_, request) => void request.respond(JSON.stringify({ error, stream: "SB", seq: 0 })),
  });
  await connections[0]?.flush();
  const message = { subject: "stopping", payload: bytes("") };
  await expect(store.append([message, message], { kind: "record" })).rejects.toSatisfy(isUnanswered);
});

it("an answer without a body is refused without a barrier", () => {
  expect(confirmRefusal(async () => true)?.("", [])).toBeUndefined();
});

it.for([
  [1_000, 4],
  [1_999, 4],
  [2_000, 2],
])("callers share batches within a server's limit of %i messages", async ([limit, batches]) => {
  await close();
  await server.stop();
  await open(`limits { batch { max_msgs: ${limit} } }`);
  const replies = new Set<string | undefined>();
  connections[0]?.subscribe(`${ROOT}.shared`, { callback: (_, { reply }) => void (reply && replies.add(reply)) });
  await connections[0]?.flush();
  const sequences = await Promise.all(Array.from({ length: 40 }, () => append(...Array(100).fill("shared"))));
  await connections[0]?.flush();
  expect(sequences).toEqual(Array.from({ length: 40 }, (_, n) => 100 * (n + 1)));
  await expect.poll(() => replies.size).toBe(batches);
  expect(store.maxBatchMessages).toBe(1_000);
});

it("reads a few messages among thousands of subjects without a batch, also after the first ones are deleted", async () => {
  const names = Array.from({ length: 5_000 }, (_, n) => `wide.${n}`);
  await append("before");
  for (let at = 0; at < names.length; at += 1_000) await append(...names.slice(at, at + 1_000));
  const read = async (from: number): Promise<string> =>
    (await store.browse(`${ROOT}.wide.*`, from, 2)).map(({ payload }) => text(payload)).join(" ");
  expect(await read(1)).toBe("wide.0 wide.1");
  const batches = connections[0]?.subscribe("$JS.API.DIRECT.GET.SB");
  await connections[0]?.flush();
  expect(await read(102)).toBe("wide.100 wide.101");
  expect(await read(1)).toBe("wide.0 wide.1");
  await store.remove(2);
  expect(await read(1)).toBe("wide.1 wide.2");
  await store.purge(`${ROOT}.wide.>`);
  await append("wide.new");
  expect(await read(1)).toBe("wide.new");
  await connections[0]?.flush();
  expect(batches?.getReceived()).toBe(0);
});

// The connection to NATS breaks at one write of a session or a lease. Locks last five minutes, so no test passes by
// their expiry.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { connect as connectNats } from "@nats-io/transport-node";
import { beforeAll, describe, expect, it } from "vitest";
import { type NatsServer, startNats } from "../../harness/nats/server.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { connect, connectionString, receiveOne, startNamespace } from "../../harness/servicebus/namespace.ts";

const SESSION_LEASE = /^amqp-sb\.\w+\.s\./;
const RECORD = /^amqp-sb\.\w+\.r\./;

let nats: NatsServer;
let tap: NatsTap;
let port: number;
let queues = 0;

beforeAll(async () => {
  nats = await startNats();
  tap = await NatsTap.start(nats.port);
  ({ port } = await startNamespace([], { env: { NATS_URL: tap.url } }));
});

/** A queue with the messages 1 and 2 in one session. */
async function start() {
  const name = `q${++queues}`;
  const admin = new ServiceBusAdministrationClient(connectionString(port));
  await admin.createQueue(name, { requiresSession: true, lockDuration: "PT5M" });
  const sdk = connect(connectionString(port));
  const sender = sdk.createSender(name);
  await sender.sendMessages([1, 2].map((body) => ({ body, sessionId: "s" })));
  const accept = () => sdk.acceptSession(name, "s", { maxAutoLockRenewalDurationInMs: 0 });
  /** Runs a call that fails at the first matching write, and waits for the reconnect. */
  const fail = async (subjects: RegExp, isStored: boolean, call: () => Promise<unknown>) => {
    breakAt(subjects, isStored);
    await expect(call()).rejects.toThrow();
    // Writes under a lock need both connections to NATS. A send waits for one of them, and a peek for the other.
    await sender.sendMessages({ body: 0, sessionId: "other" });
    await sdk.createReceiver(name, { subQueueType: "deadLetter" }).peekMessages(1);
  };
  return { name, admin, sdk, accept, fail };
}

function breakAt(subjects: RegExp, isStored: boolean): void {
  tap.intercept = ({ subject, reply, command }, send) => {
    if (!subjects.test(subject)) return false;
    tap.intercept = () => false;
    if (isStored) send(command.replace(reply, "_INBOX.nobody"));
    tap.cut();
    tap.release();
    return true;
  };
}

describe.each([
  ["lost", false],
  ["stored without an answer", true],
])("a write is %s", (_, isStored) => {
  it.for(["abandonMessage", "deferMessage", "deadLetterMessage"] as const)(
    "a session stays in order after %s",
    async (call) => {
      const { accept, fail } = await start();
      const session = await accept();
      const first = await receiveOne(session);
      await fail(RECORD, isStored, () => session[call](first));
      for (const body of call === "deferMessage" && isStored ? [2] : [1, 2]) {
        const message = await receiveOne(session);
        expect(message.body).toBe(body);
        await session.completeMessage(message);
      }
    },
  );

  it.for(["renewed", "given a state", "closed"])(
    "a session can be %s after a failed renewal, and is then free",
    async (next) => {
      const { accept, fail } = await start();
      const session = await accept();
      await fail(SESSION_LEASE, isStored, () => session.renewSessionLock());
      if (next === "renewed") await session.renewSessionLock();
      if (next === "given a state") await session.setSessionState("state");
      await session.close();
      expect((await receiveOne(await accept())).body).toBe(1);
    },
  );

  it("a session is free after a failed accept", async () => {
    const { accept, fail } = await start();
    await fail(SESSION_LEASE, isStored, accept);
    expect((await receiveOne(await accept())).body).toBe(1);
  });

  it.for(["receive", "abandon"])("a deferred message is free after a failed %s", async (call) => {
    const { accept, fail } = await start();
    const session = await accept();
    const first = await receiveOne(session);
    await session.deferMessage(first);
    const receive = () => session.receiveDeferredMessages(first.sequenceNumber ?? []);
    if (call === "receive") await fail(/^amqp-sb\.\w+\.l\./, isStored, receive);
    else for (const message of await receive()) await fail(RECORD, isStored, () => session.abandonMessage(message));
    expect(await receive()).toMatchObject([{ body: 1 }]);
  });
});

it("a session stays in order after a completion that NATS refuses", async () => {
  const { accept } = await start();
  const session = await accept();
  const first = await receiveOne(session);
  tap.intercept = ({ subject, reply }, send) => {
    if (!subject.endsWith("MSG.DELETE.AMQP_SB")) return false;
    tap.intercept = () => false;
    const answer = JSON.stringify({ error: { code: 500, err_code: 10_057, description: "input/output error" } });
    send(`PUB ${reply} ${answer.length}\r\n${answer}\r\n`);
    return true;
  };
  await expect(session.completeMessage(first)).rejects.toThrow();
  expect((await receiveOne(session)).body).toBe(1);
});

it("an exhausted message of a held session becomes a dead letter although the first attempt fails", async () => {
  const { name, admin, sdk, accept } = await start();
  const session = await accept();
  await session.abandonMessage(await receiveOne(session));
  await admin.updateQueue({ ...(await admin.getQueue(name)), maxDeliveryCount: 1 });
  breakAt(RECORD, false);
  session.subscribe({ processMessage: async () => undefined, processError: async () => undefined });
  expect((await receiveOne(sdk.createReceiver(name, { subQueueType: "deadLetter" }))).body).toBe(1);
});

it("a session whose renewal finds its lease gone is free for the next receiver", async () => {
  const { name, accept } = await start();
  const session = await accept();
  const operator = await connectNats({ servers: nats.url });
  await operator.request("$JS.API.STREAM.PURGE.AMQP_SB", JSON.stringify({ filter: `amqp-sb.${name}.s.*` }));
  await operator.close();
  await expect(session.renewSessionLock()).rejects.toMatchObject({ code: "SessionLockLost" });
  expect((await receiveOne(await accept())).body).toBe(1);
});

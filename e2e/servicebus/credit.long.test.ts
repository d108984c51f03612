// Credit beyond one pull from JetStream, given once and never renewed.
import rhea from "rhea";
import { expect, it, onTestFinished } from "vitest";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { connect, connectionString, startNamespace } from "../harness/servicebus/namespace.ts";

const COUNT = 1_500;

it.each([
  ["with locks", 0, false],
  ["in receive-and-delete mode", 1, false],
  ["in a session", 0, true],
] as const)("a credit of 1,500 yields 1,500 messages %s", async (_, mode, RequiresSession) => {
  const { port } = await startNamespace([{ Name: "q", Properties: { RequiresSession, LockDuration: "PT5M" } }]);
  const ids = Array.from({ length: COUNT }, (_, index) => `${index}`);
  await connect(connectionString(port))
    .createSender("q")
    .sendMessages(ids.map((messageId) => ({ messageId, body: 0, sessionId: "a" })));
  const connection = rhea.create_container().connect({ host: "127.0.0.1", port, reconnect: false });
  onTestFinished(() => connection.close());
  const [requests, answers] = [connection.open_sender("$cbs"), connection.open_receiver("$cbs")];
  const { audience, token } = tokenFor(port);
  requests.once("sendable", () =>
    requests.send({ application_properties: { operation: "put-token", name: audience }, body: token }),
  );
  await new Promise((resolve) => answers.once("message", resolve));
  const source = { address: "q", ...(RequiresSession && { filter: { "com.microsoft:session-filter": "a" } }) };
  const receiver = connection.open_receiver({ source, snd_settle_mode: mode, credit_window: 0, autoaccept: false });
  const received: unknown[] = [];
  receiver.on("message", ({ message }) => received.push(message.message_id));
  receiver.add_credit(COUNT);
  await expect.poll(() => received.length).toBe(COUNT);
  expect(received).toEqual(ids);
});

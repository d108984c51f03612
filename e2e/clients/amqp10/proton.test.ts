// qpid-proton, unchanged, as Debian packages it for Python: its checks are in python/.
import { expect, it } from "vitest";
import { exchangeName, openChannel, queueName } from "../../harness/amqplib/session.ts";
import { missing, runScript } from "../../harness/script.ts";

const PYTHON = "/usr/bin/python3";
const reason = missing("qpid-proton", [PYTHON, "-c", "import proton"]);

it("sends, receives, settles, drains and is refused as its users expect", async ({ skip }) => {
  if (reason !== undefined) skip(reason);
  const [channel, queue] = [await openChannel(), queueName()];
  await channel.assertQueue(queue);
  const file = "amqp10/python/proton_checks.py";
  const { checks, code, stderr } = await runScript(PYTHON, file, { AMQP_QUEUE: queue });
  expect(checks.filter(({ ok }) => !ok)).toEqual([]);
  expect(checks.length, stderr).toBe(14);
  expect(code, stderr).toBe(0);
});

it("has subscriptions with the links of qpid-jms", async ({ skip }) => {
  if (reason !== undefined) skip(reason);
  const [channel, exchange] = [await openChannel(), exchangeName()];
  await channel.assertExchange(exchange, "topic");
  const file = "amqp10/python/proton_subscriptions.py";
  const { checks, code, stderr } = await runScript(PYTHON, file, { AMQP_EXCHANGE: exchange });
  expect(checks.filter(({ ok }) => !ok)).toEqual([]);
  expect(checks.length, stderr).toBe(13);
  expect(code, stderr).toBe(0);
});

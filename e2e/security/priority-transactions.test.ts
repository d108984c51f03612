// The gateway's NATS login stores a transaction that touches a priority level. The client still needs the rights for
// its other parts.
import { afterAll, beforeAll, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { DocumentedNats } from "../harness/nats/documented-nats.ts";
import { releaseAll } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { Transactor } from "../harness/transactor.ts";
import { openSite, type Site } from "../nats-apps/routes/site.ts";

const limited = { user: "limited", password: "limited" };
const CONSUMED = ["urgent", "recorded", "unrecorded"];
const RIGHTS = [
  "$SYS.REQ.USER.INFO",
  ...["amqp._.urgent", "amqp._.open", "amqp.$txn.urgent.>", "amqp.$txn.recorded.>"],
  ...CONSUMED.flatMap((queue) => [`$JS.API.CONSUMER.MSG.NEXT.AMQP.${queue}`, `$JS.ACK.AMQP.${queue}.>`]),
];

let site: Site;

beforeAll(async () => {
  const server = await DocumentedNats.start();
  await server.addUser(
    `{ user: operator, password: operator }, { user: limited, password: limited, permissions { publish: ${JSON.stringify(RIGHTS)}, subscribe: ["_INBOX.>"] } }`,
  );
  site = await openSite("rabbitmq", server.env, { user: "operator", password: "operator" });
  await until(() => site.open(limited).then(Boolean, () => false));
});
afterAll(releaseAll);

it.for([
  ["publish", "publish", "open", "accepted"],
  ["publish", "publish", "closed", "rejected"],
  ["publish", "acknowledge", "recorded", "accepted"],
  ["publish", "acknowledge", "unrecorded", "rejected"],
  ["acknowledge", "publish", "open", "accepted"],
  ["acknowledge", "publish", "closed", "rejected"],
  ["acknowledge", "acknowledge", "recorded", "accepted"],
  ["acknowledge", "acknowledge", "unrecorded", "rejected"],
] as const)("%s with a priority, and %s in the queue %s: %s", async ([first, second, other, outcome]) => {
  const operator = await site.open();
  for (const queue of ["urgent", other]) {
    await operator.deleteQueue(queue);
    await operator.assertQueue(queue, queue === "urgent" ? { maxPriority: 5 } : {});
    operator.sendToQueue(queue, Buffer.from("old"), queue === "urgent" ? { priority: 3 } : {});
  }
  await operator.waitForConfirms();
  const client = await Transactor.connect(site.gateway.port, undefined, limited);
  const id = await client.declare();
  for (const [step, queue, header] of [
    [first, "urgent", { priority: 3 }],
    [second, other, undefined],
  ] as const) {
    if (step === "publish") await client.request(`/queues/${queue}`, { header, body: Buffer.from("new") }, id);
    else client.accept(await client.take(await client.receiver(`/queues/${queue}`, 1)), id);
  }
  expect((await client.discharge(id)).type).toBe(outcome);
  client.destroy();

  const committed = second === "publish" ? ["old", "new"] : [];
  const bodies: string[] = [];
  const read = async (): Promise<string[]> => {
    bodies.push(...(await drain(operator, other)));
    return bodies;
  };
  await expect.poll(read).toEqual(outcome === "accepted" ? committed : ["old"]);
});

// A thousand clients at once, each with a connection of its own: all are served.
import { afterAll, expect, it } from "vitest";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { releaseAll } from "../../harness/owned.ts";
import { entityFile, putToken } from "../../harness/servicebus/namespace.ts";
import { Transactor } from "../../harness/transactor.ts";
import { residentMiB } from "../../security/hostile/memory.ts";

const CLIENTS = 1_000;
const QUEUES = 50;

afterAll(releaseAll);

it("a thousand connections send and receive", async () => {
  const queues = Array.from({ length: QUEUES }, (_, index) => ({ Name: `q${index}` }));
  const { port, pid } = await startGateway({ env: { AMQP_SERVICEBUS_CONFIG: entityFile(queues) } });
  const began = performance.now();
  const clients: Transactor[] = [];
  while (clients.length < CLIENTS) {
    const some = Array.from({ length: 50 }, () => Transactor.connect(port, putToken(port)));
    clients.push(...(await Promise.all(some)));
  }
  const opened = performance.now();
  const nameOf = (index: number): string => `q${index % QUEUES}`;
  const receivers = await Promise.all(clients.map((client, index) => client.receiver(nameOf(index), 1)));
  const taken = clients.map((client, index) => client.take(receivers[index] as (typeof receivers)[number]));
  await Promise.all(
    clients.map((client, index) => client.request(nameOf(index), { body: Buffer.from(String(index)) })),
  );
  // Each queue has as many messages as receivers, which get one each.
  const texts = (await Promise.all(taken)).map(({ text }) => Number(text));
  expect(texts.toSorted((one, other) => one - other)).toEqual(clients.map((_, index) => index));
  const seconds = (from: number, to: number): string => `${((to - from) / 1_000).toFixed(1)} s`;
  const [opening, sending] = [seconds(began, opened), seconds(opened, performance.now())];
  const memory = `${residentMiB(pid).toFixed(0)} MiB`;
  console.log(`${CLIENTS} connections: opened in ${opening}, a message each in ${sending}; the gateway has ${memory}`);
  for (const client of clients) client.destroy();
});

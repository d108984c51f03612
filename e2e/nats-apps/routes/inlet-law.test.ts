// The law of conservation for inlets: each target gets every confirmed message, in order, under drawn policies,
// deletions and full queues. A message is repeated only after its shovel was interrupted, and then keeps its id.
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, it } from "vitest";
import { drainMessages } from "../../harness/amqplib/drain.ts";
import { runCommand } from "../../harness/gateways/command.ts";
import { type Copy, checkConservation } from "../../harness/laws/conservation.ts";
import { isLongRun } from "../../harness/long-run.ts";
import { releaseAll } from "../../harness/owned.ts";
import { openSite, type Site, take } from "./site.ts";

const FIRST_SEED = Number(process.env.AMQP_PROPERTY_SEED ?? 1);
const SEEDS = Array.from({ length: isLongRun ? 12 : 3 }, (_, index) => FIRST_SEED + index);
const BURST = 30;

const policy = fc.record({
  kind: fc.constantFrom("policies", "operator-policies"),
  definition: fc.constantFrom({ "max-length": 1 }, { "max-length-bytes": 1 }, { "message-ttl": 0 }, { expires: 1 }),
});
const disturbance = fc.oneof(policy, fc.constantFrom("queue", "exchange", "binding", "shovel", "consume" as const));

let site: Site;
let second: Site;

beforeAll(async () => {
  site = await openSite("rabbitmq");
  second = await openSite("rabbitmq", { NATS_URL: site.gateway.natsUrl });
});
afterAll(releaseAll);

it.for(SEEDS)("an inlet loses no confirmed message (seed %i)", async (seed) => {
  const [name, exchange, narrow, wide] = [`in${seed}-in`, `x${seed}`, `narrow${seed}`, `wide${seed}`];
  const setInlet = () => runCommand(["inlet", "set", name, "--exchange", exchange], { NATS_URL: site.gateway.natsUrl });
  const channel = await second.open();
  await channel.assertExchange(exchange, "fanout");
  await channel.assertQueue(narrow, { arguments: { "x-max-length": 4 * BURST, "x-overflow": "reject-publish" } });
  await channel.assertQueue(wide);
  await channel.assertQueue(`log${seed}`, { arguments: { "x-queue-type": "stream" } });
  // A stream queue takes the copies out of their transaction.
  for (const queue of [narrow, wide, ...(seed % 2 === 1 ? [`log${seed}`] : [])])
    await channel.bindQueue(queue, exchange, "");
  await site.setOutlet(exchange, { exchange });
  await setInlet();

  const from = Date.now();
  const confirmed: string[] = [];
  const received = new Map<string, string[]>([narrow, wide].map((queue) => [queue, []]));
  const ids = new Map<string, string>();
  const consume = async (): Promise<void> => {
    for (const [queue, texts] of received)
      for (const { content, properties } of await drainMessages(channel, queue)) {
        texts.push(`${content}`);
        expect(properties.messageId).toBe(ids.get(`${content}`) ?? properties.messageId);
        ids.set(`${content}`, properties.messageId);
      }
  };
  const paths = {
    queue: `queues/%2F/${name}`,
    exchange: `exchanges/%2F/${name}`,
    binding: `bindings/%2F/e/${name}/q/${name}/~`,
    shovel: `parameters/shovel/%2F/${name}`,
  };
  const steps = await fc.sample(disturbance, { seed, numRuns: 10 });
  for (const step of steps) {
    if (step === "consume") await consume();
    else if (typeof step === "string") await second.http.ask("DELETE", paths[step]);
    else
      await second.http.ask("PUT", `${step.kind}/%2F/p${seed}`, {
        pattern: `^in${seed}-`,
        definition: step.definition,
      });
    const texts = Array.from({ length: BURST }, (_, index) => `${confirmed.length + index}`);
    await Promise.all(texts.map((text) => site.nats.stream.publish(`amqp.${name}`, text)));
    confirmed.push(...texts);
    if (step === "shovel") await setInlet();
  }
  const isDone = async (): Promise<boolean> => {
    const { messages } = await site.http.get(paths.queue);
    await consume();
    return messages === 0;
  };
  await expect.poll(isDone, { interval: 100 }).toBe(true);
  received.set("outlet", await take(site.nats, `outlet+${exchange}`));

  for (const [target, texts] of received) {
    const copies = confirmed.map((id): Copy => {
      const deliveries = texts.includes(id) ? [{ outcome: "ack", at: Date.now() } as const] : [];
      return { id, confirmedAt: from, lifetimeMs: undefined, deliveries, deadLetters: [] };
    });
    const life = {
      ...{ name: target, gateway: 0, copies, from, until: Date.now(), endingAt: Number.POSITIVE_INFINITY },
      ...{
        isExclusive: false,
        isExpiring: false,
        hasDeadLetterExchange: false,
        wasDisconnected: false,
        hasWarned: false,
      },
      ...{ maxLength: undefined, deliveryLimit: undefined },
    };
    expect(checkConservation(life, []), JSON.stringify(steps)).toEqual([]);
    expect(steps.includes("shovel") ? [...new Set(texts)] : texts).toEqual(confirmed);
  }
});

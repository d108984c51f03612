// Another user of the same NATS account. It publishes on odd subjects, purges, deletes, and keeps a stale mirror.
import { deepStrictEqual, ok } from "node:assert";
import { toWord } from "@amqp/translator";
import type { WholeMessage } from "../../../core/src/ports/jetstream.ts";
import { idOf } from "./client.ts";
import { prepare } from "./prepare.ts";
import { EXCHANGE, note, type Site } from "./site.ts";
import { random, sleep, time } from "./time.ts";

const PREFIX = `amqp.${toWord("exchange", EXCHANGE)}`;
const ODD_KEYS = ["*", ">", "a.*", "*.*", "a.>", ">.1", "*a.1"];
const ODD_SUBJECTS = ["*", ">", "*.*", "_.*", "*x.y", ">.y", "*.*.*", "$txn.*.1", "$txn.>", "$pos.*", "*.$pos.y"];

export class Neighbour {
  readonly #site: Site;

  constructor(site: Site) {
    this.#site = site;
  }

  async work(isOver: () => boolean) {
    const { nats } = this.#site;
    const all = [
      () => this.#publishToExchange(random.pick(ODD_KEYS)),
      () => this.publish(`amqp.${random.pick(ODD_SUBJECTS)}`),
      () => this.#remove(true),
      () => this.#remove(false),
    ];
    const habits = [random.pick(all), random.pick(all)];
    while (!isOver()) {
      random.pick(habits)();
      const keptShare = random.next();
      if (random.chance(0.3)) nats.mirror = nats.messages.filter(() => random.chance(keptShare));
      await sleep(random.next() * 2_000);
    }
  }

  publish(subject: string, id = "foreign") {
    note(`the neighbour publishes ${id} on ${subject}`);
    this.#site.nats.store([
      { subject, properties: new Uint8Array(2), body: Buffer.from(id), format: "amqp-0-9-1", routed: undefined },
    ]);
  }

  #publishToExchange(routingKey: string) {
    const place = this.#site.nextNumber();
    const id = `m${place}`;
    const publish = { id, channel: id, place, exchange: EXCHANGE, routingKey, mandatory: false, gateway: -1 };
    this.#site.histories.get("/")?.publishes.push({ ...publish, sent: time.now, outcome: "unknown" });
    this.publish(`${PREFIX}.${routingKey}`, id);
  }

  /** Deletes a client's message, or purges its subject. */
  #remove(isPurge: boolean) {
    const { nats, deleted } = this.#site;
    const chosen = random.pick([undefined, ...nats.messages.filter(({ subject }) => !/\$(pos|txn)/.test(subject))]);
    const isMeant = (each: WholeMessage) => (isPurge ? each.subject === chosen?.subject : each === chosen);
    for (const { body, sequence } of nats.messages.filter(isMeant)) {
      note(`the neighbour deletes ${idOf({ body })} #${sequence}`);
      deleted.add(idOf({ body }));
    }
    nats.remove(isMeant, isPurge);
  }
}

async function besideWildcard() {
  const { site, handle, remaining } = await prepare();
  await handle("---");
  new Neighbour(site).publish(random.pick([`${PREFIX}.*`, "amqp.*.*", "amqp.*x.y"]));
  await sleep(40_000);
  deepStrictEqual(await remaining(), "0 1 2");
  deepStrictEqual(
    site.nats.messages.filter(({ subject }) => subject.includes("*")),
    [],
  );
}

/** Deletes all but the last message of a backlog, which has so many messages of another queue between its own. */
async function deleteListed(between: number) {
  const { site, client, handle, remaining } = await prepare();
  await client.publish("", "unread");
  for (let own = 0; own < 40; own++) {
    await handle("-");
    for (let other = 0; other < between; other++) await client.publish("", "unread");
  }
  await client.count("work");
  await sleep(20_000);
  const deleted = site.nats.messages.filter(({ subject }) => subject === `${PREFIX}.key`).slice(0, -1);
  site.nats.remove((message) => deleted.includes(message), false);
  deepStrictEqual(await Promise.race([remaining(), sleep(5_000)]), "39");
  ok(site.nats.cursors.size < 10, `the queue has opened ${site.nats.cursors.size} cursors`);
}

export const NEIGHBOUR_SCENARIOS: Record<string, () => Promise<void>> = {
  "wildcard-planned: a stored wildcard does not become the filter of a purge": besideWildcard,
  "wildcard-purged: only the message on a subject with a wildcard is removed": besideWildcard,

  "wildcard-listed: a queue gets only the messages that NATS can find for it after a restart": async () => {
    const { site, client } = await prepare();
    await client.bind("work", "a.*");
    await client.bind("unread", "a.#");
    new Neighbour(site).publish(`${PREFIX}.a.>`);
    deepStrictEqual([await client.count("work"), await client.count("unread")], [0, 1]);
  },

  "head-deleted: a queue continues after the deletion of messages that it has listed": () => deleteListed(0),

  "filtered-head-deleted: so does a queue whose cursor has filters": () => deleteListed(3),

  "mirror-lacks: a backlog survives beside an empty mirror": async () => {
    const { site, client } = await prepare({}, { isBehindLeaf: true });
    Object.assign(site.nats, { mirror: [], mirrorShare: 1 });
    // The binding begins inside the stream. Otherwise the list of subjects would contradict the mirror's answer.
    await client.publish(EXCHANGE, "unbound");
    await client.bind("work", "late");
    for (let count = 0; count < 6; count++) await client.publish(EXCHANGE, "late");
    await sleep(20_000);
    deepStrictEqual((await client.browse("work")).length, 6);
  },

  "mirror-skips: a backlog survives beside a mirror that has only its end": async () => {
    const { site, handle, remaining } = await prepare({}, { isBehindLeaf: true });
    await handle("------");
    Object.assign(site.nats, { mirror: site.nats.messages.slice(-1), mirrorShare: 1 });
    await sleep(20_000);
    deepStrictEqual(await remaining(), "0 1 2 3 4 5");
  },
};

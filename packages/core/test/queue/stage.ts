/** A queue of its own, with a cursor, for each test of a file, on the file's one site. */
import { afterAll, afterEach, beforeAll, beforeEach } from "vitest";
import type { Delivery } from "../../src/ports/message.ts";
import { acknowledged, type Client } from "./client.ts";
import { type Cursor, Site } from "./site.ts";

export interface Stage {
  readonly site: Site;
  /** The queue. */
  readonly name: string;
  readonly cursor: Cursor;
  /** Of what is published straight to the queue. */
  readonly subject: string;
  /** A client that acknowledges what it gets. */
  subscribe(client: Client): { cancel(): void };
  /** As {@link Site.publish}, straight to the queue. */
  publish(count: number, options?: Parameters<Site["publish"]>[2]): Promise<void>;
  /** Gets what is there, to be acknowledged. */
  take(): Promise<Delivery>;
  /** Nothing of it is left at NATS. */
  expectEmpty(): Promise<void>;
}

/** @param file what the queues are named after */
export function setStage(file: string): Stage {
  let site: Site;
  let cursor: Cursor;
  let name = "";
  let count = 0;
  beforeAll(async () => {
    site = await Site.open();
  });
  afterAll(async () => {
    await site.close();
  });
  beforeEach(async () => {
    name = `${file}-${count++}`;
    await site.declare(name);
    cursor = site.cursor(name);
  });
  afterEach(async () => {
    site.lease = true;
    await cursor.close();
  });
  const subject = (): string => `amqp._.${name}`;
  return {
    get site() {
      return site;
    },
    get name() {
      return name;
    },
    get cursor() {
      return cursor;
    },
    get subject() {
      return subject();
    },
    subscribe: (client) => cursor.subscribe(client, acknowledged(client)),
    publish: (count, options) => site.publish(subject(), count, options),
    take: async () => {
      const delivery = await cursor.get();
      if (delivery === undefined) throw new Error("empty");
      return delivery;
    },
    expectEmpty: () => site.expectEmpty(name),
  };
}

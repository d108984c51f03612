import { LARGE_PAYLOADS, type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { fill, type Opened, open } from "./harness.ts";

describe("cursors", () => {
  let server: NatsServer;
  let opened: Opened;

  beforeAll(async () => {
    server = await startNats(LARGE_PAYLOADS);
    opened = await open(server);
  });
  afterAll(async () => {
    await opened.close();
    await server.stop();
  });

  it("reports its configuration and its pending messages", async () => {
    const { js } = opened;
    const spec = { queue: "state", filters: ["amqp._.state", "amqp.t.>"], revision: 7, queueId: 3 };
    const before = await js.lastSequence();
    await js.createConsumer(spec);
    await fill(js, "amqp._.state", 5);
    await fill(js, "amqp.t.a", 2);
    const state = await js.consumerState("state");
    expect(state).toEqual({
      ...spec,
      created: expect.stringMatching(/^\d{4}-/),
      pending: 7,
      ackPending: 0,
      ackFloor: state?.ackFloor,
      delivered: state?.delivered,
      deliveredSequence: 0,
      settledAbove: 0,
    });
    expect(state?.ackFloor).toBeLessThanOrEqual(before + 1);
    expect(await js.streamState()).toMatchObject({ lastSequence: before + 7 });
    expect((await js.streamState()).messages).toBe(7);
    expect(await js.deleteConsumer("state")).toBe(true);
    expect(await js.deleteConsumer("state")).toBe(false);
    expect(await js.consumerState("state")).toBeUndefined();
  });

  it("writes the HIP's consumer settings", async () => {
    const { js, delivering } = opened;
    await js.createConsumer({ queue: "exact", filters: ["amqp._.exact"], revision: 1, queueId: 1 });
    const reply = await delivering.request("$JS.API.CONSUMER.INFO.AMQP.exact");
    expect(reply.json<{ config: object }>().config).toMatchObject({
      durable_name: "exact",
      ack_policy: "explicit",
      ack_wait: 300_000_000_000,
      deliver_policy: "new",
      max_ack_pending: -1,
      filter_subject: "amqp._.exact",
      metadata: { "amqp-queue-id": "1", "amqp-revision": "1" },
    });
    await js.deleteConsumer("exact");
  });

  it("creates only a missing consumer, and updates only an existing one", async () => {
    const { js } = opened;
    const spec = { queue: "exclusive", filters: ["amqp._.exclusive"], revision: 1, queueId: 1 };
    expect(await js.updateConsumer(spec)).toBe(false);
    expect(await js.consumerState("exclusive")).toBeUndefined();
    await js.createConsumer(spec);
    await js.createConsumer(spec);
    await expect(js.createConsumer({ ...spec, filters: ["amqp._.other"] })).rejects.toMatchObject({
      name: "BusError",
      timeout: false,
    });
    expect(await js.updateConsumer({ ...spec, filters: ["amqp._.exclusive", "amqp.x"], revision: 2 })).toBe(true);
    expect(await js.consumerState("exclusive")).toMatchObject({
      filters: ["amqp._.exclusive", "amqp.x"],
      revision: 2,
    });
    await js.deleteConsumer("exclusive");
    expect(await js.updateConsumer(spec)).toBe(false);
    expect(await js.consumerState("exclusive")).toBeUndefined();
  });

  it("refuses an empty set of filters: it would mean the whole stream", async () => {
    await expect(opened.js.createConsumer({ queue: "none", filters: [], revision: 1, queueId: 1 })).rejects.toThrow(
      /whole stream/,
    );
    expect(await opened.js.count([], 0)).toBe(0);
  });

  it("lists its own over several pages, and no foreign ones", async () => {
    const { js, delivering } = opened;
    const names = Array.from({ length: 300 }, (_, i) => `page-${i}`);
    for (const [i, queue] of names.entries()) {
      await js.createConsumer({ queue, filters: [`amqp._.${queue}`], revision: i + 1, queueId: i + 1 });
    }
    await delivering.request(
      "$JS.API.CONSUMER.CREATE.AMQP.foreign",
      JSON.stringify({
        stream_name: "AMQP",
        config: { durable_name: "foreign", ack_policy: "explicit", filter_subject: "amqp.f" },
      }),
    );
    const listed = await js.queueConsumers();
    expect(new Set(listed.map((state) => state.queue))).toEqual(new Set(names));
    expect(listed.length).toBe(names.length);
    expect(listed.find((state) => state.queue === "page-42")?.queueId).toBe(43);
    for (const queue of names) await js.deleteConsumer(queue);
    await js.deleteConsumer("foreign");
  });

  it("counts exactly, above a sequence, and is no consumer that the trim would ask", async () => {
    const { js } = opened;
    await js.createConsumer({ queue: "counted", filters: ["amqp.c.>"], revision: 1, queueId: 1 });
    await fill(js, "amqp.c.a", 10);
    const above = await js.lastSequence();
    await fill(js, "amqp.c.a", 20);
    await fill(js, "amqp.c.b", 5);
    expect(await js.count(["amqp.c.>"], 0)).toBe(35);
    expect(await js.count(["amqp.c.a", "amqp.c.b"], above)).toBe(25);
    expect(await js.count(["amqp.c.b"], above)).toBe(5);
    expect(await js.count(["amqp.c.b"], above + 1_000)).toBe(0);
    expect((await js.allConsumers()).map(({ queue }) => queue)).toEqual(["counted"]);
    await js.deleteConsumer("counted");
  });

  it("lists messages, a batch at a time, and removes some of them", async () => {
    const { js } = opened;
    const above = await js.lastSequence();
    for (let round = 0; round < 3; round++) for (const subject of ["amqp.l.a", "amqp.l.b"]) await fill(js, subject, 1);
    const listed = await js.list(["amqp.l.a"], above, 2);
    expect(listed).toMatchObject([1, 3].map((place) => ({ subject: "amqp.l.a", sequence: above + place })));
    await js.remove([above + 3, above + 4, above + 3], () => undefined);
    expect(await js.list(["amqp.l.*"], above, 10)).toMatchObject([1, 2, 5, 6].map((at) => ({ sequence: above + at })));
    expect(await js.list(["amqp.l.a"], above + 6, 10)).toEqual([]);
  });
});

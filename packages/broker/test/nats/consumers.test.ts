import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { fill, NatsServer, type Opened, open } from "./harness.ts";

describe("cursors", () => {
  let server: NatsServer;
  let opened: Opened;

  beforeAll(async () => {
    server = await NatsServer.start();
    opened = await open(server);
  });
  afterAll(async () => {
    await opened.close();
    await server.stop();
  });

  it("has what it was made with, and what is pending", async () => {
    const { bus } = opened;
    const spec = { queue: "state", filters: ["amqp._.state", "amqp.t.>"], revision: 7, queueId: 3 };
    const before = await bus.lastSequence();
    await bus.createConsumer(spec);
    await fill(bus, "amqp._.state", 5);
    await fill(bus, "amqp.t.a", 2);
    const state = await bus.consumerState("state");
    expect(state).toEqual({
      ...spec,
      pending: 7,
      ackPending: 0,
      ackFloor: state?.ackFloor,
      delivered: state?.delivered,
      deliveredSequence: 0,
      settledAbove: 0,
      isReplicated: false,
    });
    expect(state?.ackFloor).toBeLessThanOrEqual(before + 1);
    expect(await bus.streamState()).toMatchObject({ lastSequence: before + 7 });
    expect((await bus.streamState()).messages).toBe(7);
    expect(await bus.deleteConsumer("state")).toBe(true);
    expect(await bus.deleteConsumer("state")).toBe(false);
    expect(await bus.consumerState("state")).toBeUndefined();
  });

  it("writes the HIP's consumer settings", async () => {
    const { bus, delivering } = opened;
    await bus.createConsumer({ queue: "exact", filters: ["amqp._.exact"], revision: 1, queueId: 1 });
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
    await bus.deleteConsumer("exact");
  });

  it("creates only what is not there, updates only what is", async () => {
    const { bus } = opened;
    const spec = { queue: "exclusive", filters: ["amqp._.exclusive"], revision: 1, queueId: 1 };
    expect(await bus.updateConsumer(spec)).toBe(false);
    expect(await bus.consumerState("exclusive")).toBeUndefined();
    await bus.createConsumer(spec);
    await bus.createConsumer(spec);
    await expect(bus.createConsumer({ ...spec, filters: ["amqp._.other"] })).rejects.toMatchObject({
      name: "BusError",
      timeout: false,
    });
    expect(await bus.updateConsumer({ ...spec, filters: ["amqp._.exclusive", "amqp.x"], revision: 2 })).toBe(true);
    expect(await bus.consumerState("exclusive")).toMatchObject({
      filters: ["amqp._.exclusive", "amqp.x"],
      revision: 2,
    });
    await bus.deleteConsumer("exclusive");
    expect(await bus.updateConsumer(spec)).toBe(false);
    expect(await bus.consumerState("exclusive")).toBeUndefined();
  });

  it("refuses an empty set of filters: it would mean the whole log", async () => {
    await expect(opened.bus.createConsumer({ queue: "none", filters: [], revision: 1, queueId: 1 })).rejects.toThrow(
      /whole log/,
    );
    expect(await opened.bus.count([], 0)).toBe(0);
  });

  it("lists its own over several pages, and no foreign ones", async () => {
    const { bus, delivering } = opened;
    const names = Array.from({ length: 300 }, (_, i) => `page-${i}`);
    for (const [i, queue] of names.entries()) {
      await bus.createConsumer({ queue, filters: [`amqp._.${queue}`], revision: i + 1, queueId: i + 1 });
    }
    await delivering.request(
      "$JS.API.CONSUMER.CREATE.AMQP.foreign",
      JSON.stringify({
        stream_name: "AMQP",
        config: { durable_name: "foreign", ack_policy: "explicit", filter_subject: "amqp.f" },
      }),
    );
    const listed = await bus.queueConsumers();
    expect(new Set(listed.map((state) => state.queue))).toEqual(new Set(names));
    expect(listed.length).toBe(names.length);
    expect(listed.find((state) => state.queue === "page-42")?.queueId).toBe(43);
    for (const queue of names) await bus.deleteConsumer(queue);
    await bus.deleteConsumer("foreign");
  });

  it("counts exactly, above a sequence, and is no consumer that the trim would ask", async () => {
    const { bus } = opened;
    await bus.createConsumer({ queue: "counted", filters: ["amqp.c.>"], revision: 1, queueId: 1 });
    await fill(bus, "amqp.c.a", 10);
    const above = await bus.lastSequence();
    await fill(bus, "amqp.c.a", 20);
    await fill(bus, "amqp.c.b", 5);
    expect(await bus.count(["amqp.c.>"], 0)).toBe(35);
    expect(await bus.count(["amqp.c.a", "amqp.c.b"], above)).toBe(25);
    expect(await bus.count(["amqp.c.b"], above)).toBe(5);
    expect(await bus.count(["amqp.c.b"], above + 1_000)).toBe(0);
    expect((await bus.allConsumers()).map(({ queue }) => queue)).toEqual(["counted"]);
    await bus.deleteConsumer("counted");
  });

  it("lists messages, a batch at a time, and removes some of them", async () => {
    const { bus } = opened;
    const above = await bus.lastSequence();
    for (let round = 0; round < 3; round++) for (const subject of ["amqp.l.a", "amqp.l.b"]) await fill(bus, subject, 1);
    const listed = await bus.list(["amqp.l.a"], above, 2);
    expect(listed).toEqual([1, 3].map((place) => ({ subject: "amqp.l.a", sequence: above + place })));
    await bus.remove([above + 3, above + 4, above + 3], () => undefined);
    expect(await bus.list(["amqp.l.*"], above, 10)).toMatchObject([1, 2, 5, 6].map((at) => ({ sequence: above + at })));
    expect(await bus.list(["amqp.l.a"], above + 6, 10)).toEqual([]);
  });
});

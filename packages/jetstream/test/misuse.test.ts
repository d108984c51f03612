// A caller's mistakes fail at once, and are not reported as an unknown outcome.

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import { clientRequests, StreamRequests } from "../src/index.ts";

let server: NatsServer;
beforeAll(async () => {
  server = await startNats();
});
afterAll(() => server.stop());

it.for(["", "a.b", "a b", "a\tb", "a*", ">"])("refuses the stream name %j", async (name) => {
  const requests = clientRequests(await server.connect());
  expect(() => new StreamRequests(requests, name)).toThrow(/is not a valid stream name/);
});

it("refuses reads and writes on a closed connection", async () => {
  const connection = await server.connect();
  const stream = new StreamRequests(clientRequests(connection), "CLOSED");
  await connection.close();
  const refusal = { message: expect.stringContaining("NATS is disconnected"), timeout: false };
  await expect(stream.info()).rejects.toMatchObject(refusal);
  await expect(stream.create({ subjects: ["closed"] })).rejects.toMatchObject(refusal);
});

it("purges all present messages without a range", async () => {
  const stream = new StreamRequests(clientRequests(await server.connect()), "ALL");
  await stream.create({ subjects: ["all.*"] });
  for (const subject of ["all.a", "all.b"]) await stream.requests.publish(subject, Buffer.from("x"));
  expect(await stream.purge()).toBe(2);
});

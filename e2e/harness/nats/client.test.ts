import { afterAll, expect, it, onTestFinished } from "vitest";
import { releaseAll } from "../owned.ts";
import { openNats } from "./client.ts";
import { startNats } from "./server.ts";

afterAll(releaseAll);

it("answers a request that is made between the server's restart and the reconnect", async () => {
  const server = await startNats();
  const client = await openNats(server.url);
  onTestFinished(() => client.close());
  await client.manager.streams.add({ name: client.streamName, subjects: ["a"] });
  await server.kill("SIGTERM");
  await server.restart();
  expect(await client.consumers()).toEqual([]);
});

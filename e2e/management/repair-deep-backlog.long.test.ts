// A repair behind a deep backlog, on two gateways.
import { afterEach, expect, it } from "vitest";
import { startNats } from "../harness/nats/server.ts";
import { releaseAll } from "../harness/owned.ts";
import { type Site, startSite } from "./incident.ts";

const BODIES = Array.from({ length: 10_010 }, (_, index) => `${index}`);

afterEach(releaseAll);

async function drain({ channel }: Site, queue: string): Promise<string[]> {
  const bodies: string[] = [];
  channel.sendToQueue(queue, Buffer.from("end"));
  await channel.consume(queue, (message) => bodies.push(`${message?.content}`), { noAck: true });
  await expect.poll(() => bodies.at(-1)).toBe("end");
  return bodies.slice(0, -1);
}

it.each(["unread", "requeued"])("removes only the %s original, only from its queue, and for good", async (state) => {
  const env = { NATS_URL: (await startNats()).url };
  const [leader, other] = [await startSite({ env }), await startSite({ env })];
  const { channel } = leader;
  await channel.assertQueue("far", { arguments: { "x-queue-type": "quorum", "x-delivery-limit": 5 } });
  for (const queue of ["twin", "mended"]) await channel.assertQueue(queue);
  for (const queue of ["far", "twin"]) await channel.bindQueue(queue, "amq.fanout", "");
  for (const body of BODIES) channel.publish("amq.fanout", "", Buffer.from(body));
  await channel.waitForConfirms();
  if (state === "requeued") {
    const reader = await leader.connection.createChannel();
    let received = 0;
    await reader.consume("far", () => received++);
    await expect.poll(() => received).toBe(BODIES.length);
    await reader.close();
  }
  expect(await channel.checkQueue("far")).toMatchObject({ messageCount: BODIES.length });

  const broken = ["10005", "10009"];
  for (const text of broken) {
    const [{ sequence }] = await other.http.get(`queues/%2F/far/peek?text=${text}`);
    const edit = { sequence, payload: `fixed ${text}`, to_queue: "mended" };
    expect((await other.http.ask("POST", "queues/%2F/far/repair", edit)).body).toMatchObject({ moved: 1 });
    expect(await other.http.get(`queues/%2F/far/peek?text=${text}`)).toEqual([]);
  }
  expect(await channel.checkQueue("far")).toMatchObject({ messageCount: BODIES.length - broken.length });

  if (state === "unread") await leader.gateway.kill("SIGKILL");
  expect(await drain(other, "far")).toEqual(BODIES.filter((body) => !broken.includes(body)));
  expect(await drain(other, "twin")).toEqual(BODIES);
  expect(await drain(other, "mended")).toEqual(["fixed 10005", "fixed 10009"]);
});

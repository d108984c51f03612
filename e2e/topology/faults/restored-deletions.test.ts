// After a crash, nats-server restores a deleted value of the bucket if its block is old and its marker has expired.
import { headers } from "@nats-io/nats-core";
import { afterAll, expect, it } from "vitest";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { inLongRun } from "../../harness/long-run.ts";
import { outliveMarkers, rollBlock } from "../../harness/nats/aged-bucket.ts";
import { type NatsClient, openNats } from "../../harness/nats/client.ts";
import { startNats } from "../../harness/nats/server.ts";
import { releaseAll } from "../../harness/owned.ts";

afterAll(releaseAll);

const RECORDS = {
  "users/gone": { password: "old", tags: "administrator" },
  "vhosts/gone": {},
  "queues/%2F/gone": { durable: true },
  "queues/shop/gone": { durable: true },
  "exchanges/%2F/gone": { type: "direct", durable: true },
  "global-parameters/gone": { value: 1 },
};
const BINDINGS = "bindings/%2F/e/amq.direct/q/kept0";
const DELETED = [...Object.keys(RECORDS), `${BINDINGS}/gone`];

/** Format 4 has no manifest, and its markers expire. */
async function toFormat4({ nats, stream, manager }: NatsClient) {
  const marker = headers();
  marker.set("KV-Operation", "DEL");
  marker.set("Nats-TTL", "3600s");
  for (const subject of await outliveMarkers(nats)) await stream.publish(subject, "", { headers: marker });
  await manager.streams.purge("KV_amqp", { filter: "$KV.amqp.manifest" });
}

it.for(["after a sweep", "after an upgrade", ...inLongRun("before a sweep")])(
  "nothing deleted returns in a crash %s",
  async (when) => {
    const nats = await startNats();
    const start = () =>
      startGateway({
        env: { NATS_URL: nats.url, AMQP_PROFILE: "rabbitmq" },
        args: ["--user", "root:secret", "--management-port", "0"],
      });
    let gateway = await start();
    const ask = async (method: string, path: string, body?: object) =>
      (await new Http(managementUrl(gateway), "root:secret").ask(method, path, body)).status;
    const kept = Array.from({ length: 50 }, (_, index) => `queues/%2F/kept${index}`);
    expect(await ask("PUT", "vhosts/shop", {})).toBe(201);
    for (const [path, body] of Object.entries(RECORDS)) expect(await ask("PUT", path, body), path).toBe(201);
    for (const path of kept) await ask("PUT", path, { durable: true });
    expect(await ask("POST", BINDINGS, { routing_key: "gone" })).toBe(201);
    const natsClient = await openNats(nats.url);
    await rollBlock(natsClient.nats);
    for (const path of DELETED) expect(await ask("DELETE", path), path).toBe(204);
    if (when !== "before a sweep") {
      await gateway.stop();
      if (when === "after an upgrade") await toFormat4(natsClient);
      gateway = await start();
      await expect
        .poll(async () => (await outliveMarkers(natsClient.nats)).filter((key) => key.endsWith("q.gone")))
        .toEqual([]);
    }
    await outliveMarkers(natsClient.nats);
    await rollBlock(natsClient.nats);
    await natsClient.close();

    await gateway.crash();
    await nats.restart();
    gateway = await start();

    expect.soft((await new Http(managementUrl(gateway), "gone:old").ask("GET", "whoami")).status).toBe(401);
    for (const path of DELETED) expect.soft(await ask("GET", path), path).toBe(404);
    for (const path of kept) expect(await ask("GET", path), path).toBe(200);
    for (const [path, body] of Object.entries(RECORDS)) expect(await ask("PUT", path, body), path).toBe(201);
    await gateway.stop();
    await nats.stop();
  },
);

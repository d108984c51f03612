// Servers that change their leader drop requests without an answer. A command asks again, as a starting gateway does.
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { afterAll, beforeAll, expect, it } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { ownStop, releaseAll } from "../harness/owned.ts";

const REQUEST = "$JS.API.INFO _AMQP";

let cluster: NatsCluster;

beforeAll(async () => {
  cluster = await NatsCluster.start();
  ownStop(() => cluster.stop());
  await bootGateway({ env: { NATS_URL: cluster.urls, AMQP_STREAM_REPLICAS: "3" } });
});
afterAll(releaseAll);

it.for([["queue", "list"], ["check"]])("%s continues after its first request has got no answer", async (args) => {
  let lost = 0;
  const proxy = createServer((client) => {
    const server = connect(cluster.server("n1").port, "127.0.0.1");
    for (const socket of [client, server]) socket.on("error", () => undefined);
    server.pipe(client.on("end", () => server.end()));
    client.setEncoding("latin1").on("data", (text: string) => {
      const isFirst = lost === 0 && text.includes(REQUEST);
      if (isFirst) lost++;
      server.write(isFirst ? text.replace(REQUEST, "$JS.API.INFO _LOST") : text, "latin1");
    });
  });
  await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
  const { port } = proxy.address() as AddressInfo;
  const { code, out, err } = await runCommand(args, {
    NATS_URL: `nats://127.0.0.1:${port}`,
    AMQP_SYNC: "interval",
    AMQP_PORT: "0",
  });
  proxy.close();
  expect({ code, lost }, out + err).toEqual({ code: 0, lost: 1 });
});

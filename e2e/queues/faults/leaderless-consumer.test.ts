// The message count of a queue whose consumer has no leader is unknown: no interface reports it as 0.
import { afterAll, expect, it } from "vitest";
import { openChannel } from "../../harness/faults/stage.ts";
import { start } from "../../harness/gateways/command.ts";
import { startGateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { ask, opsPort } from "../../harness/gateways/ops.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { NatsTap } from "../../harness/nats/tap.ts";
import { releaseAll } from "../../harness/owned.ts";

let cluster: NatsCluster | undefined;

afterAll(async () => {
  await releaseAll();
  await cluster?.stop();
});

it("the management API lists it as null, the command line as unknown, and the metrics have no sample of it", async () => {
  cluster = await NatsCluster.start();
  const tap = await NatsTap.start(cluster.server("n1").port);
  const env = { NATS_URL: tap.url, AMQP_NATS_TIMEOUT: "5" };
  const gateway = await startGateway({ env, args: ["--management-port", "0", "--ops-port", "0"] });
  const channel = await openChannel(gateway.url);
  await channel.assertQueue("plain");
  await channel.assertQueue("sound");
  channel.sendToQueue("plain", Buffer.from("a"));
  await channel.waitForConfirms();
  tap.redirect(/CONSUMER\.INFO\..*plain/);
  const http = new Http(managementUrl(gateway));
  const [list, command, metrics] = await Promise.all([
    http.ask("GET", "queues"),
    start(["topology"], env).end,
    ask(opsPort(gateway), "/metrics/per-object"),
  ]);
  expect.soft(list.body).toMatchObject([
    { name: "plain", messages: null, messages_ready: null },
    { name: "sound", messages: 0 },
  ]);
  expect.soft(command).toMatchObject({ code: 0, out: expect.stringMatching(/plain +unknown .*\nsound +0 /) });
  expect
    .soft(metrics.text.match(/^amqp_queue_messages\b.*/gm))
    .toEqual(['amqp_queue_messages{vhost="/",queue="sound"} 0']);
  tap.release();
  await expect
    .poll(async () => (await http.ask("GET", "queues")).body)
    .toMatchObject([{ messages: 1 }, { messages: 0 }]);
});

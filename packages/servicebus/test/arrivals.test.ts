// The reports of new session messages, while another NATS client deletes messages.

import { openNats } from "@amqp/harness/nats/client.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { NatsTap } from "@amqp/harness/nats/tap.ts";
import { until } from "@amqp/harness/patience.ts";
import { expect, it, onTestFinished } from "vitest";
import { Lines } from "../../core/test/nats/harness.ts";
import { Store } from "../src/nats/store.ts";

it.for(["with", "without"])("go on %s a cursor after the next message was deleted", async (mode) => {
  const server = await startNats();
  const tap = await NatsTap.start(server.port);
  const [neighbour, publishing, delivering] = [
    await openNats(server.url),
    await openNats(server.url),
    await openNats(tap.url),
  ];
  const store = new Store({
    publishing: publishing.nats,
    delivering: delivering.nats,
    stream: "SB",
    natsTimeout: 60_000,
    log: new Lines(),
  });
  onTestFinished(async () => {
    await store.close();
    await Promise.all([neighbour, publishing, delivering].map((client) => client.close()));
    await server.stop();
  });
  await store.open();
  const { manager, stream } = neighbour;
  const next = (await store.state()).lastSequence + 1;
  if (mode === "with") tap.hold(/MSG\.NEXT/);
  else {
    // NATS refuses a request that names two streams.
    tap.redirect(/CONSUMER\.CREATE/, "$JS.API.CONSUMER.CREATE.OTHER.cursor");
    tap.hold(/MSG\.GET/, `{"seq":${next}}`);
  }
  const subject = "amqp-sb.carts.m.session._YQ";
  const reported: (number | undefined)[] = [];
  store.arrivals.listen(subject, (arrival) => reported.push(arrival?.sequence));
  store.arrivals.follow();
  await until(() => reported.length > 0);
  await stream.publish(subject);
  const { seq: later } = await stream.publish(subject);
  await until(() => tap.heldCount > 0);
  await manager.streams.deleteMessage("SB", next);
  tap.release();
  if (mode === "without") tap.redirect(/CONSUMER\.CREATE/, "$JS.API.CONSUMER.CREATE.OTHER.cursor");
  await expect.poll(() => reported).toEqual([undefined, later]);
});

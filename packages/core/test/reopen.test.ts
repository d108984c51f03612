/** An attempt to open a broker that fails leaves nothing to the next one on the same ground. */

import { quietLog } from "@amqp/harness/fake.ts";
import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { BucketSilent, openBucket } from "@amqp/topology";
import { connect } from "@nats-io/transport-node";
import { afterAll, beforeAll, expect, test } from "vitest";
import { streamParts } from "../src/host/gateway-options.ts";
import { Health } from "../src/host/health.ts";
import { LocalVirtualHost } from "../src/host/local-virtual-host.ts";
import { openJetStream } from "../src/nats/jetstream.ts";
import { NatsReplies } from "../src/nats/peers/replies.ts";
import { NatsRpc } from "../src/nats/peers/rpc.ts";
import { silentCodec } from "./codec.ts";

const quiet = (): void => undefined;
const log = quietLog;
let server: NatsServer;

beforeAll(async () => {
  server = await startNats();
});
afterAll(() => server.stop());

test("a lease that lapsed in an attempt that failed does not close the doors of the one that did not", async () => {
  const [publishing, delivering] = [await connect({ servers: server.url }), await connect({ servers: server.url })];
  const health = new Health(log, 300);
  const told: string[] = [];
  const js = await openJetStream({ publishing, delivering, stream: "AMQP", root: "amqp", listener: health, log });
  const bucket = await openBucket(publishing, { name: "amqp" });
  let fails = true;
  const silent = new Proxy(bucket, {
    get: (target, name) => {
      const member: unknown = Reflect.get(target, name, target);
      if (typeof member !== "function") return member;
      if (name !== "lastRevision" || !fails) return member.bind(target) as unknown;
      // As when its lease lapses while it waits.
      return () => {
        health.leaseLost();
        return Promise.reject(new BucketSilent("nobody answers"));
      };
    },
  });
  const peers = new NatsRpc(publishing, "amqp");
  const options = {
    root: "amqp",
    jetstream: js,
    ...streamParts(js, log),
    bucket: silent,
    rpc: peers,
    replies: new NatsReplies(publishing, "amqp"),
    health,
    log,
    lost: quiet,
    codec: silentCodec,
  };
  await expect(LocalVirtualHost.open(options)).rejects.toThrow(BucketSilent);
  // A NATS server on which nobody acts is asked for nobody's sake.
  expect(health.mayWrite()).toBe(true);
  fails = false;
  const broker = await LocalVirtualHost.open(options);
  broker.join({ blocked: quiet, writable: quiet, serving: quiet, closing: (reason) => told.push(reason) });
  await new Promise((resolve) => setTimeout(resolve, 800));
  expect(told).toEqual([]);
  expect(broker.holdsLease).toBe(true);
  await broker.close();
  await js.close();
  await Promise.all([publishing.close(), delivering.close()]);
});

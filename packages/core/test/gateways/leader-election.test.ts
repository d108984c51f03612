/** A gateway leads under the id by which the others reach it, also where that id changes meanwhile. */

import { type NatsServer, startNats } from "@amqp/harness/nats/server.ts";
import { type Bucket, LEADER_KEY, openBucket, replicaKey, Topology } from "@amqp/topology";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { afterEach, beforeEach, expect, test } from "vitest";
import { before } from "../before.ts";
import { openRig, queueSpec, type Rig } from "../rig.ts";

let server: NatsServer;
let connection: NatsConnection;
let bucket: Bucket;
let topology: Topology;
let rigs: Rig[];
/** What waits for it goes on. */
let open: () => void;

beforeEach(async () => {
  server = await startNats();
  connection = await connect({ servers: server.url });
  bucket = await openBucket(connection, { name: "amqp" });
  topology = await Topology.open(bucket, { root: "amqp", lost: () => undefined });
  rigs = [];
});
afterEach(async () => {
  open();
  for (const rig of rigs) await rig.close();
  await topology.close();
  await connection.close();
  await server.stop();
});

const alive = (): string[] => [...topology.gateways().keys()];

/** Ends the gateway's lease, as an expiry does. */
async function endLease(gateway: string): Promise<void> {
  // A refresh may come first.
  for (;;) {
    const { revision } = await bucket.read(replicaKey(gateway));
    if ((await bucket.remove(replicaKey(gateway), revision)) !== "conflict") return;
  }
}

test("a gateway that gets a new id while it takes the leader's lease does not lead under the old one", async () => {
  let gate = Promise.resolve();
  let isWaiting = false;
  const slow = await openRig(server.url, {
    bucket: (own) =>
      before(own, "refresh", async ([key, , revision]) => {
        if (key !== LEADER_KEY) return;
        isWaiting ||= revision === 0;
        await gate;
      }),
  });
  rigs.push(slow);
  const former = topology.leader() ?? "";
  gate = new Promise((resolve) => {
    open = resolve;
  });
  isWaiting = false;
  // The lease expires, and is taken again.
  await expect.poll(() => isWaiting).toBe(true);
  await endLease(former);
  await expect.poll(() => alive().some((id) => id !== former)).toBe(true);
  const [present] = alive();
  open();
  const other = await openRig(server.url);
  rigs.push(other);
  await other.broker.declareQueue(other.broker.openClient(), queueSpec("q"));
  await topology.sync();
  expect(topology.leader()).toBe(present);
});

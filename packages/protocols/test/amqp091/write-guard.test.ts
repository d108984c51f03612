// What a turn hands out and what leaves at its end, in a process that stands still in between.
import { encodeShortstr, methodFrame } from "@amqp/codec";
import { standStill } from "@amqp/harness/faults/still.ts";
import { describe, expect, it } from "vitest";
import type { VirtualHost } from "../../../core/src/ports/virtual-host.ts";
import { HANDSHAKE, Peer, quietVerbs } from "./rig.ts";

const OPENED = ["connection.start", "connection.tune", "connection.open-ok"];
const DELIVERY = {
  queue: "q",
  isPending: true,
  sequence: 1,
  exchange: "",
  routingKey: "q",
  properties: new Uint8Array(2),
  body: Buffer.from("body"),
  format: "amqp-0-9-1" as const,
  time: 0,
  deliveryCount: 0,
  redelivered: false,
  settle: () => undefined,
};

async function open(): Promise<{ readonly peer: Peer; readonly verbs: { holdsLease: boolean } }> {
  const verbs: VirtualHost & { holdsLease: boolean } = { ...quietVerbs(), holdsLease: true };
  const peer = new Peer(verbs);
  peer.connection.receive(HANDSHAKE);
  await peer.settle();
  return { peer, verbs };
}

function deliver({ connection: { outbox } }: Peer): void {
  outbox.deliver(1, encodeShortstr("c"), 1, DELIVERY);
}

describe("a delivery leaves at the end of its turn", () => {
  it("not if the process stalled between the lease check and the delivery", async () => {
    const { peer, verbs } = await open();
    verbs.holdsLease = false;
    deliver(peer);
    await peer.settle();
    expect(peer.names).toEqual([...OPENED, "connection.close"]);
  });

  it("where it stood still and the lease is held still", async () => {
    const { peer } = await open();
    deliver(peer);
    standStill(300);
    await peer.settle();
    expect(peer.names).toEqual([...OPENED, "basic.deliver"]);
  });

  it("but not if it stalled and lost its lease; the client is then told to reconnect", async () => {
    const { peer, verbs } = await open();
    peer.connection.outbox.confirm(1, 1, true);
    deliver(peer);
    standStill(300);
    verbs.holdsLease = false;
    await peer.settle();
    expect(peer.names).toEqual([...OPENED, "connection.close"]);
    expect(peer.methods.at(-1)?.fields).toMatchObject({ replyCode: 320 });
    expect(peer.errors).toEqual([]);
  });

  it.for([
    [true, ["basic.deliver", "basic.ack"]],
    [false, ["connection.close"]],
  ] as const)("or waits for the next lease, which finds it still valid: %s", async ([isValid, expected]) => {
    let restore = (_: boolean): void => undefined;
    const restored = new Promise<boolean>((resolve) => {
      restore = resolve;
    });
    const { peer, verbs } = await open();
    Object.assign(verbs, { holdsLease: false, leaseRestored: () => restored });
    deliver(peer);
    await peer.settle();
    peer.connection.outbox.confirm(1, 1, true);
    await peer.settle();
    expect(peer.names).toEqual(OPENED);
    verbs.holdsLease = true;
    restore(isValid);
    await peer.settle();
    expect(peer.names).toEqual([...OPENED, ...expected]);
  });

  it("as does the answer to a client that closes in that turn, though it has left its virtual host by then", async () => {
    const { peer } = await open();
    deliver(peer);
    const reason = { replyCode: 200, replyText: "", classId: 0, methodId: 0 };
    peer.connection.receive(Buffer.from(methodFrame(0, "connection.close", reason)));
    await peer.settle();
    expect(peer.names).toEqual([...OPENED, "basic.deliver", "connection.close-ok"]);
    expect(peer.errors).toEqual([]);
  });

  it("as does everything else, which needs no lease", async () => {
    const { peer, verbs } = await open();
    peer.connection.outbox.confirm(1, 1, true);
    standStill(300);
    verbs.holdsLease = false;
    await peer.settle();
    expect(peer.names).toEqual([...OPENED, "basic.ack"]);
  });
});

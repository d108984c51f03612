// Two engines on a network that delays octets as it likes, and hosts that do at random what hosts may do: attach, send,
// grant, drain, settle, detach. Whatever the order, no side takes the other's frames for an error, every message
// arrives once, whole and in order, and both sides agree on what is settled. Serial numbers start near their
// wrap-around.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Event, IncomingDelivery, OutgoingDelivery, Receiver, Sender } from "../src/index.ts";
import { connected, run, type Side } from "./pair.ts";

/** A side of the model: what its host has of links and messages. */
class Host {
  readonly side: Side;
  readonly senders: Sender[] = [];
  readonly receivers: Receiver[] = [];
  /** Octets that the other side has not been given yet. */
  underWay: Buffer = Buffer.alloc(0);
  /** Messages by their link's name: what was sent, and what came. */
  readonly sent: Map<string, string[]> = new Map();
  readonly came: Map<string, string[]> = new Map();
  readonly received: IncomingDelivery[] = [];
  /** What is waited for, with the outcome that it had. */
  readonly outcomes: Map<OutgoingDelivery, string | undefined> = new Map();
  #count = 0;

  constructor(side: Side) {
    this.side = side;
    side.handle = (event) => this.#handle(event);
  }

  /** Sends a message that says which one it is, of so many octets at least. */
  send(sender: Sender, size: number): void {
    if (sender.credit === 0) return;
    const text = `${sender.name} ${this.#count++} `.padEnd(size, "x");
    const half = size >> 1;
    const pieces = [Buffer.from(text.slice(0, half)), Buffer.from(text.slice(half))];
    const settled = size % 5 === 0;
    const delivery = sender.send(Buffer.from(String(this.#count)), pieces, undefined, { settled });
    expect(delivery).toBeDefined();
    if (delivery !== undefined && !settled) this.outcomes.set(delivery, undefined);
    append(this.sent, sender.name, text);
  }

  #handle(event: Event): void {
    switch (event.type) {
      case "attach":
        event.link.accept();
        this.add(event.link);
        break;
      case "delivery":
        append(this.came, event.link.name, Buffer.from(event.message).toString());
        if (!event.settled) this.received.push(event);
        break;
      case "outcome":
        for (const delivery of event.deliveries) {
          expect(this.outcomes.get(delivery)).toBeUndefined();
          this.outcomes.set(delivery, event.state.type);
        }
        break;
      case "detach":
        expect(event.by).not.toBe("engine");
        for (const delivery of event.unsettled) {
          expect(this.outcomes.get(delivery)).toBeUndefined();
          this.outcomes.set(delivery, "lost");
        }
        break;
      default:
        break;
    }
  }

  add(link: Sender | Receiver): void {
    if (link.role) this.receivers.push(link);
    else this.senders.push(link);
  }
}

function append(lists: Map<string, string[]>, name: string, text: string): void {
  lists.set(name, [...(lists.get(name) ?? []), text]);
}

const pick = fc.nat(99);
const steps = fc.array(
  fc.oneof(
    fc.record({ does: fc.constant("attach" as const), sends: fc.boolean(), session: fc.nat(1) }),
    fc.record({ does: fc.constant("grant" as const), at: fc.nat(1), link: pick, credit: fc.nat(6) }),
    fc.record({ does: fc.constant("send" as const), at: fc.nat(1), link: pick, size: fc.nat(1500) }),
    fc.record({ does: fc.constant("send" as const), at: fc.nat(1), link: pick, size: fc.nat(20) }),
    fc.record({ does: fc.constant("settle" as const), at: fc.nat(1), delivery: pick, accepted: fc.boolean() }),
    fc.record({ does: fc.constant("drain" as const), at: fc.nat(1), link: pick }),
    fc.record({ does: fc.constant("drained" as const), at: fc.nat(1), link: pick }),
    fc.record({ does: fc.constant("carry" as const), from: fc.nat(1), octets: fc.nat(500) }),
    fc.record({ does: fc.constant("carry" as const), from: fc.nat(1), octets: fc.nat(5000) }),
    fc.record({ does: fc.constant("carry" as const), from: fc.nat(1), octets: fc.constant(1_000_000) }),
    fc.record({ does: fc.constant("detach" as const), at: fc.nat(1), link: pick }),
  ),
  { maxLength: 200, size: "max" },
);

const near = fc.constantFrom(0, 2 ** 32 - 1, 2 ** 32 - 4, 2 ** 31 - 3, 12345);

test("nothing that hosts and networks may do looks like an error, and no message is lost, doubled or torn", async () => {
  let arrived = 0;
  await fc.assert(
    fc.property(steps, near, near, fc.integer({ min: 1, max: 6 }), (todo, initialA, initialB, incomingWindow) => {
      const limits = { frameSize: 512, incomingWindow };
      const { client, server } = connected({
        client: { initialSerial: initialA, limits },
        server: { initialSerial: initialB, limits },
      });
      const hosts = [new Host(client), new Host(server)] as const;
      const sessions = [client.engine.begin(), client.engine.begin()] as const;
      let names = 0;
      const attach = (sends: boolean, session: 0 | 1) => {
        const name = `link-${names++}`;
        hosts[0].add(sends ? sessions[session].sender(name) : sessions[session].receiver(name));
      };
      for (const sends of [true, false, true, false]) attach(sends, 0);
      run(client, server);
      for (const { receivers } of hosts) for (const receiver of receivers) receiver.grant(3);

      const collect = (host: Host) => {
        host.side.pump();
        host.underWay = Buffer.concat([host.underWay, host.side.take()]);
      };
      for (const step of todo) {
        if (step.does === "attach") {
          attach(step.sends, step.session as 0 | 1);
        } else if (step.does === "carry") {
          const from = hosts[step.from as 0 | 1];
          const to = hosts[(1 - step.from) as 0 | 1];
          collect(from);
          const octets = from.underWay.subarray(0, step.octets);
          from.underWay = from.underWay.subarray(octets.length);
          to.side.feed(octets);
        } else {
          const host = hosts[step.at as 0 | 1];
          if (step.does === "settle") {
            const [delivery] = host.received.splice(step.delivery % (host.received.length || 1), 1);
            delivery?.settle({ type: step.accepted ? "accepted" : "released" });
            continue;
          }
          const sender = host.senders[step.link % (host.senders.length || 1)];
          const receiver = host.receivers[step.link % (host.receivers.length || 1)];
          if (step.does === "send" && sender !== undefined) host.send(sender, step.size);
          if (step.does === "drained") sender?.drained();
          if (step.does === "grant") receiver?.grant(step.credit);
          if (step.does === "drain") receiver?.drain();
          if (step.does === "detach" && step.link < 10) (sender ?? receiver)?.detach();
        }
      }

      // Everything arrives.
      for (const host of hosts) collect(host);
      hosts[1].side.feed(hosts[0].underWay);
      hosts[0].side.feed(hosts[1].underWay);
      run(client, server);
      for (const host of hosts) for (const delivery of host.received) delivery.settle({ type: "accepted" });
      run(client, server);

      expect([...client.told, ...server.told].filter((line) => line.includes("by engine"))).toEqual([]);
      for (const [from, to] of [hosts, [hosts[1], hosts[0]]] as const) {
        for (const sender of from.senders) {
          const sent = from.sent.get(sender.name) ?? [];
          const came = to.came.get(sender.name) ?? [];
          // A link that was detached may have lost the rest, and nothing in between.
          expect(came).toEqual(sender.detached ? sent.slice(0, came.length) : sent);
          if (!sender.detached) expect(sender.unsettled).toBe(0);
          arrived += came.length;
        }
        expect([...from.outcomes.values()]).not.toContain(undefined);
      }
    }),
    { numRuns: 200 },
  );
  expect(arrived).toBeGreaterThan(400);
});

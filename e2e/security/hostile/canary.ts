// A well-behaved client beside an attack: it publishes, is confirmed, consumes and acknowledges all the time, and its
// slowest round trip is remembered. Every hostile test runs one: other connections must be unharmed.
import { afterAll, beforeAll, expect } from "vitest";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { ownTime } from "../../harness/own-time.ts";
import { until } from "../../harness/patience.ts";
import { declare } from "../../harness/raw-load.ts";
import { AmqpSocket } from "../../harness/socket.ts";

/** A canary that sings. */
export interface Canary {
  /** Resolves when it has done so many round trips since it began. */
  sung(rounds: number): Promise<void>;
  /** Ends it; resolves with what it did. Rejects where anything but its own messages came. */
  end(): Promise<{ readonly rounds: number; readonly slowest: number }>;
}

/** Starts a canary on a connection of its own. */
export async function startCanary(at: { readonly host: string; readonly port: number }): Promise<Canary> {
  const socket = await AmqpSocket.open(at);
  await socket.channel(1);
  socket.send(1, "confirm.select", {});
  await socket.expect("confirm.select-ok");
  const queue = `canary-${process.pid}-${Math.round(performance.now() * 1_000)}`;
  await declare(socket, queue, { exclusive: true, durable: false });
  socket.send(1, "basic.consume", { queue, consumerTag: "t" });
  await socket.expect("basic.consume-ok");
  let ended = false;
  let [rounds, slowest] = [0, 0];
  const life = sing();

  async function sing(): Promise<{ rounds: number; slowest: number }> {
    while (!ended) {
      const start = ownTime();
      socket.publish(1, { routingKey: queue }, `round ${rounds}`);
      // The confirm and the delivery come in either order.
      for (let left = 2; left > 0; left--) {
        const received = await socket.next();
        if (received.kind !== "method") throw new Error(`the canary got ${received.kind}`);
        if (received.method.name === "basic.ack") continue;
        if (received.method.name !== "basic.deliver") throw new Error(`the canary got ${received.method.name}`);
        const { body } = await socket.expectContent();
        if (body.toString() !== `round ${rounds}`) throw new Error(`the canary got ${body} in round ${rounds}`);
        socket.send(1, "basic.ack", { deliveryTag: received.method.fields.deliveryTag });
      }
      slowest = Math.max(slowest, ownTime() - start);
      rounds++;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    return { rounds, slowest };
  }

  // Whoever waits for the end hears of it; until then it must not end the test run.
  life.catch(() => undefined);
  return {
    sung: async (times) => {
      // Where it ended before its time, `end` tells why.
      await Promise.race([until(() => rounds >= times), life.catch(() => undefined)]);
    },
    end: async () => {
      ended = true;
      const result = await life;
      socket.destroy();
      return result;
    },
  };
}

/**
 * For the tests of a file or group that attack this gateway: a canary beside them is not harmed. Another one, at a
 * gateway that nobody attacks, says how slow the machine is by itself.
 */
export function keepUnharmed(attacked: () => Gateway): void {
  let canaries: readonly Canary[] = [];
  beforeAll(async () => {
    const gateways = [attacked(), await startGateway()];
    canaries = await Promise.all(gateways.map(({ port }) => startCanary({ host: "127.0.0.1", port })));
  });
  afterAll(async () => {
    const [beside, apart] = await Promise.all(canaries.map((canary) => canary.end()));
    expect(beside?.rounds).toBeGreaterThan(0);
    expect(beside?.slowest).toBeLessThan(5_000 + 10 * (apart?.slowest ?? 0));
  });
}

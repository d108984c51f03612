// A well-behaved client beside an attack: it publishes, is confirmed, consumes and acknowledges all the time. Every
// hostile test runs one: other connections must be unharmed. An attack harms it by making the gateway work for the
// attacker instead, so its waits are counted in the gateway's CPU time, to which other processes add nothing.
import { afterAll, beforeAll, expect } from "vitest";
import type { Gateway } from "../../harness/gateways/gateway.ts";
import { until } from "../../harness/patience.ts";
import { addressOf, declare } from "../../harness/raw-load.ts";
import { AmqpSocket } from "../../harness/socket.ts";
import { cpuMilliseconds } from "./cpu.ts";

/** The gateway's work during one round trip. A gateway that is blocked for so long loses its lease. */
const MAX_ROUND_CPU_MS = 3_000;

/** A canary that sings. */
export interface Canary {
  /** Resolves when it has done so many more round trips. A test that awaits this during its attack finds a blockade. */
  sung(rounds: number): Promise<void>;
  /** Ends it. Rejects if anything but its own messages came, or if the gateway has neglected it. */
  end(): Promise<void>;
}

/** Starts a canary on a connection of its own. */
export async function startCanary(gateway: Gateway): Promise<Canary> {
  const socket = await AmqpSocket.open(addressOf(gateway));
  await socket.channel(1);
  socket.send(1, "confirm.select", {});
  await socket.expect("confirm.select-ok");
  const queue = `canary-${process.pid}-${Math.round(performance.now() * 1_000)}`;
  await declare(socket, queue, { exclusive: true, durable: false });
  socket.send(1, "basic.consume", { queue, consumerTag: "t" });
  await socket.expect("basic.consume-ok");
  let ended = false;
  let [rounds, mostCpuMs] = [0, 0];
  const life = sing();

  async function sing(): Promise<void> {
    while (!ended) {
      const before = cpuMilliseconds(gateway.pid);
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
      mostCpuMs = Math.max(mostCpuMs, cpuMilliseconds(gateway.pid) - before);
      rounds++;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  // Whoever waits for the end hears of it; until then it must not end the test run.
  life.catch(() => undefined);
  return {
    sung: async (times) => {
      const wanted = rounds + times;
      // Where it ended before its time, `end` tells why.
      await Promise.race([until(() => rounds >= wanted), life.catch(() => undefined)]);
    },
    end: async () => {
      ended = true;
      await life;
      socket.destroy();
      expect(mostCpuMs, "the gateway's CPU time during a round trip of the canary").toBeLessThan(MAX_ROUND_CPU_MS);
    },
  };
}

/** For the tests of a file or group that attack this gateway: a canary beside them is not harmed. */
export function keepUnharmed(attacked: () => Gateway): void {
  let canary: Canary | undefined;
  beforeAll(async () => {
    canary = await startCanary(attacked());
  });
  afterAll(() => canary?.end());
}

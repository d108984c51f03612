import type { Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { startNats } from "@amqp/harness/nats/server.ts";
import { expect, it, onTestFinished } from "vitest";
import { ignoreLateErrors } from "../../src/connection/late-errors.ts";

it.for([false, true])(
  "a write that fails just before the close does not end the process; reconnected: %s",
  async (isReconnected) => {
    const server = await startNats();
    onTestFinished(() => server.stop());
    const connection = ignoreLateErrors(await server.connect());
    // Cast: the NATS client keeps its socket private.
    const { protocol } = connection as unknown as { protocol: { transport: { socket: Socket }; flushPending(): void } };
    if (isReconnected) {
      void setImmediate().then(() => connection.reconnect());
      for await (const { type } of connection.status()) if (type === "reconnect") break;
    }
    const { socket } = protocol.transport;
    // The harness protects every socket in the same way.
    Reflect.deleteProperty(socket, "removeAllListeners");
    // As the client does when the server has closed.
    socket.end();
    connection.publish("late");
    protocol.flushPending();
    await connection.close();
    await setImmediate();
    expect(socket.errored?.message).toBe("write after end");
    expect(socket.listenerCount("error")).toBe(1);
  },
);

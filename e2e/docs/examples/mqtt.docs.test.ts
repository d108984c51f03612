// The page on MQTT devices works as written, with the released MQTT.js client, and its limits are true.
import { jetstreamManager } from "@nats-io/jetstream";
import type { ConsumeMessage } from "amqplib";
import { connectAsync } from "mqtt";
import { afterAll, expect, it } from "vitest";
import { freePort } from "../../harness/free-ports.ts";
import { runCommand } from "../../harness/gateways/command.ts";
import { startNats } from "../../harness/nats/server.ts";
import { ownStop, releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";
import { serve } from "../../shovels/site.ts";
import { blocks } from "../readme/documents.ts";

afterAll(releaseAll);

it("telemetry of each QoS reaches an exchange, also what was sent before the gateway ran", async () => {
  const [conf = "", commands = ""] = blocks.flatMap(({ document, code }) =>
    document.endsWith("/mqtt.md") ? code : [],
  );
  const port = await freePort();
  const server = await startNats({ conf: conf.replace("1883", `${port}`) });
  const [, name = "", subject = ""] = /stream add (\w+) --subjects '(.+?)'/.exec(commands) ?? [];
  await (await jetstreamManager(await server.connect())).streams.add({ name, subjects: [subject] });
  const url = `mqtt://127.0.0.1:${port}`;
  const device = await connectAsync(url, { reconnectPeriod: 0 });
  ownStop(() => device.endAsync(true));
  for (const qos of [0, 1, 2] as const) await device.publishAsync("telemetry/pump7/pressure", `qos ${qos}`, { qos });

  const env = { NATS_URL: server.url };
  const { channel } = await serve(env);
  const received: ConsumeMessage[] = [];
  await channel.assertQueue("pressures");
  await channel.bindQueue("pressures", "amq.topic", "telemetry.*.pressure");
  await channel.consume("pressures", (message) => message && received.push(message), { noAck: true });
  const command = /^amqp-gateway (.*)/m.exec(commands)?.[1] ?? "";
  expect(await runCommand(command.replaceAll("'", "").split(" "), env)).toMatchObject({ code: 0 });
  await device.publishAsync("telemetry/pump.8/pressure", "retained", { qos: 1, retain: true });
  await expect
    .poll(() => received.map(({ fields, content }) => `${fields.routingKey} ${content}`))
    .toEqual([...[0, 1, 2].map((qos) => `telemetry.pump7.pressure qos ${qos}`), "telemetry.pump//8.pressure retained"]);

  await expect(connectAsync(url, { protocolVersion: 5, reconnectPeriod: 0 })).rejects.toThrow();
  device.publish("telemetry/pump 9/pressure", "space");
  await until(() => !device.connected);
});

// AMQP_DEFINITIONS: the topology exists when the port opens.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "amqplib";
import { expect, test } from "vitest";
import { failToStart, startGateway } from "../harness/gateway.ts";
import { temporaryFolder } from "../harness/owned.ts";

function definitions(vhost: string, source = "orders"): string {
  const path = join(temporaryFolder("definitions"), "definitions.json");
  const content = {
    exchanges: [{ vhost, name: "orders", type: "fanout" }],
    queues: [{ vhost, name: "invoices" }],
    bindings: [{ vhost, source, destination: "invoices" }],
  };
  writeFileSync(path, JSON.stringify(content));
  return path;
}

test.each([
  { vhost: "/", flags: ["--workers", "2"] },
  { vhost: "shop.eu", flags: ["--profile", "rabbitmq"] },
])("definitions load once per start and keep messages: $flags", async ({ vhost, flags }) => {
  const options = { dataDir: temporaryFolder("data"), args: [...flags, "--definitions", definitions(vhost)] };
  for (const messageCount of [1, 2]) {
    const gateway = await startGateway(options);
    const connection = await connect(`${gateway.url}/${encodeURIComponent(vhost)}`);
    const channel = await connection.createConfirmChannel();
    channel.publish("orders", "", Buffer.from("order"), { persistent: true });
    await channel.waitForConfirms();
    expect(await channel.checkQueue("invoices")).toMatchObject({ messageCount });
    await connection.close();
    await gateway.stop();
    expect(gateway.lines.filter(({ msg }) => msg.startsWith("loaded the definitions"))).toHaveLength(1);
  }
});

test("a refused definition stops the start and is named", async () => {
  const { code, lines } = await failToStart({ env: { AMQP_DEFINITIONS: definitions("/", "ordres") } });
  expect(code).toBe(1);
  expect(lines.at(-1)?.msg).toMatch(/definitions\.json \(AMQP_DEFINITIONS\).*there is no exchange ordres/);
});

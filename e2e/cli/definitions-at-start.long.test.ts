// AMQP_DEFINITIONS: the topology exists when the port opens.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "amqplib";
import { expect, test } from "vitest";
import { failToStart, startGateway } from "../harness/gateways/gateway.ts";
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

test("an uploaded file may be UTF-16 with comments, and its values are validated", async () => {
  const gateway = await startGateway({ args: ["--management-port", "0"] });
  const api = `http://127.0.0.1:${gateway.lines.find((line) => line.managementPort)?.managementPort}/api`;
  const headers = { authorization: `Basic ${btoa("guest:guest")}`, "content-type": "application/json" };
  const upload = async (text: string): Promise<number> => {
    const body = Buffer.from(`\uFEFF// comment\n${text}`, "utf16le");
    return (await fetch(`${api}/definitions`, { method: "POST", headers, body })).status;
  };
  for (const invalid of [
    { queues: [{ name: "a", arguments: { "x-message-ttl": "n/a" } }] },
    { queues: [{ name: "b", arguments: { "x-message-ttl": "5000" } }] },
    { queues: [{ name: "" }] },
    { exchanges: [{ name: "e", type: "Topic" }] },
  ])
    expect.soft(await upload(JSON.stringify(invalid)), JSON.stringify(invalid)).toBe(400);
  expect(await upload('{"queues":[{"name":"q"},]}')).toBe(204);
  expect((await fetch(`${api}/queues/%2F/q`, { headers })).status).toBe(200);
  await gateway.stop();
});

// The program of docs/users/nats.md that reads messages with a client of NATS works as pasted.
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { connect } from "amqplib";
import { afterAll, expect, it } from "vitest";
import { bootGateway } from "../../harness/booted.ts";
import { openNats } from "../../harness/nats-client.ts";
import { endProcess, own, releaseAll } from "../../harness/owned.ts";
import { blocks } from "../readme/documents.ts";

afterAll(releaseAll);

it("prints messages with their properties and headers, also those that it has missed", async () => {
  const { url, natsUrl } = await bootGateway();
  const program = blocks.find(({ document, code }) => document === "docs/users/nats.md" && code.includes("Amqp-Props"));
  const code = program?.code.replace("127.0.0.1:4222", new URL(natsUrl).host) ?? "";
  const start = () => {
    // In e2e, where its packages are installed.
    const cwd = fileURLToPath(new URL("../..", import.meta.url));
    const args = ["--input-type=module", "--eval", code];
    const child = spawn(process.execPath, args, { cwd, stdio: ["ignore", "pipe", "inherit"] });
    own(child);
    let output = "";
    child.stdout.on("data", (chunk) => {
      output += chunk;
    });
    return { child, output: () => output };
  };
  const natsClient = await openNats(natsUrl);
  const connection = await connect(url);
  const channel = await connection.createConfirmChannel();
  await channel.assertExchange("orders", "topic");
  const publish = async (text: string): Promise<void> => {
    channel.publish("orders", "eu.paid", Buffer.from(text), { type: "order", headers: { region: "eu" } });
    await channel.waitForConfirms();
  };

  const first = start();
  await expect.poll(() => natsClient.consumers()).toContain("audit");
  await publish("one");
  await expect.poll(first.output).toBe("amqp.orders.eu.paid one { type: 'order' } { region: 'eu' }\n");
  await endProcess(first.child, "SIGTERM");
  await publish("two");
  await expect.poll(start().output).toBe("amqp.orders.eu.paid two { type: 'order' } { region: 'eu' }\n");

  await natsClient.close();
  await connection.close();
});

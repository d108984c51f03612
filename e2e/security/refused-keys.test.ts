// A refused routing key is shown only to users who may read it.
import { connect } from "amqplib";
import { expect, it } from "vitest";
import { bootGateway } from "../harness/booted.ts";
import { httpOf, inImage } from "./logins/image.ts";

it("a monitoring user without permissions sees the refusal, but not its key", async () => {
  const gateway = await bootGateway(inImage(""));
  const admin = httpOf(gateway);
  await admin.ask("PUT", "users/watcher", { password: "pw", tags: "monitoring" });
  await admin.ask("PUT", "topic-permissions/%2F/guest", { exchange: "amq.topic", write: "^$", read: ".*" });
  const connection = await connect(gateway.url);
  const statusAfterRefusal = async (): Promise<string> => {
    const channel = (await connection.createConfirmChannel()).on("error", () => undefined);
    await new Promise((resolve) => channel.publish("amq.topic", "patient.4711", Buffer.alloc(0), {}, resolve));
    return JSON.stringify(await admin.get("status"));
  };
  await expect.poll(statusAfterRefusal).toContain("patient.4711");
  for (const path of ["status", "overview"]) {
    const text = JSON.stringify(await httpOf(gateway, "watcher:pw").get(path));
    expect(text, path).toContain("access to topic '…'");
    expect(text, path).not.toContain("4711");
  }
  await connection.close();
});

// A long command, such as `migrate --run`, leads a virtual host only until a gateway serves it.
import { connect } from "amqplib";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { releaseAll } from "../harness/owned.ts";
import { visit } from "../management/visitor.ts";

afterAll(releaseAll);

it("lets queues expire in a virtual host that a command has created and keeps open", async () => {
  const gateway = await bootGateway({ args: ["--profile", "rabbitmq", "--management-port", "0"] });
  const visitor = await visit(gateway.natsUrl, { kind: "none", vhosts: "*" });
  onTestFinished(() => visitor.close());
  const management = await visitor.broker.manage("shop");
  onTestFinished(() => management?.close());
  await management?.declareQueue("moved", { durable: true });
  expect(management?.inspector.leads).toBe(true);
  await visitor.management.changeSettings({ part: "vhosts", add: "shop" });

  const connection = await connect(`${gateway.url}/shop`);
  await (await connection.createChannel()).assertQueue("brief", { expires: 500 });
  const http = new Http(managementUrl(gateway));
  await expect.poll(() => http.get("queues/shop")).toMatchObject([{ name: "moved" }]);
  expect(management?.inspector.leads).toBe(false);
  expect(await management?.declareQueue("later", { durable: true })).toMatchObject({ messages: 0 });
  await connection.close();
});

/** The tutorial's example works as pasted, and its three messages are readable through the route that the page uses. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { startTestBroker } from "@amqp/gateway";
import { expect, onTestFinished, test } from "vitest";
import { Http } from "../../harness/gateways/http.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { blocks } from "./documents.ts";

test("the example sends a message in each protocol", async () => {
  const { code = "" } =
    blocks.find(({ document, language }) => document === "docs/users/first-steps.md" && language === "js") ?? {};
  const broker = await startTestBroker();
  onTestFinished(broker.stop);
  const http = new Http(broker.managementUrl ?? "");
  await http.ask("PUT", "servicebus/payments", { kind: "queue" });
  const args = ["--input-type=module", "--eval", code.replaceAll("5672", `${broker.port}`)];
  await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname, timeout: PATIENCE });
  expect(await http.get("queues/%2F/invoices/peek?decode=true")).toMatchObject([
    { payload: "hello from AMQP 0-9-1" },
    { decoded: { text: "hello from AMQP 1.0" } },
  ]);
  expect(await http.get("servicebus/payments/peek")).toMatchObject([{ payload: '"hello from Service Bus"' }]);
});

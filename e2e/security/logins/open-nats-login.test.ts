// With AMQP_AUTH=nats, the clients of one login share its NATS connections, so NATS checks only the first password.
import { expect, it } from "vitest";
import { login } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { app, DocumentedNats } from "../../harness/nats/documented-nats.ts";

it("a wrong password is refused while the same user is connected", async () => {
  const { env } = await DocumentedNats.start();
  const { port } = await bootGateway({ env });
  await login(port, app);
  const answer = await login(port, { ...app, password: "wrong" }).then(() => "admitted", String);
  expect(answer).toContain("403");
});

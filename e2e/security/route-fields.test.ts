// No route in the table shows a routing key or a message id without the right to read, or another user's connection
// without the tag monitoring.
import { connect } from "amqplib";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { DIAGNOSTIC_ROUTES, MANAGEMENT_ROUTES } from "../harness/door-routes.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { releaseAll } from "../harness/owned.ts";

const SECRETS = { "routing key": "hidden-key", "message id": "hidden-id", "client name": "hidden-client" };

afterAll(releaseAll);

it("shows each detail only to the users whom the other routes show it", async () => {
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_USER: "admin:secret", AMQP_QUEUE_TROUBLE_AFTER: "2" };
  const gateway = await bootGateway({ env, args: ["--management-port", "0"] });
  const admin = new Http(managementUrl(gateway), "admin:secret");
  const connection = await connect(`amqp://admin:secret@127.0.0.1:${gateway.port}`, {
    clientProperties: { connection_name: SECRETS["client name"] },
  });
  const [channel, failing] = [await connection.createChannel(), await connection.createChannel()];
  await expect(failing.on("error", () => undefined).checkQueue("missing")).rejects.toThrow("404");
  await channel.assertExchange("x", "topic");
  await channel.assertQueue("x", { maxLength: 1, deadLetterExchange: "amq.direct" });
  await channel.bindQueue("x", "amq.fanout", "");
  await channel.bindQueue("x", "x", "orders.*");
  await channel.prefetch(1);
  await channel.consume("x", () => undefined);
  const publishing = setInterval(() => {
    for (const exchange of ["x", "amq.fanout", "amq.topic"])
      channel.publish(exchange, `order.${SECRETS["routing key"]}`, Buffer.from("m"), {
        messageId: SECRETS["message id"],
      });
  }, 200);
  onTestFinished(() => {
    clearInterval(publishing);
    return connection.close();
  });
  const read = async (http: Http, route: string): Promise<string> =>
    JSON.stringify(
      (await http.ask("GET", route.slice("GET ".length).replace("*", "%2F").replaceAll("*", "x"))).body ?? "",
    );
  const shownBy = async (http: Http, route: string): Promise<string[]> => {
    const answer = await read(http, route);
    return Object.entries(SECRETS).flatMap(([detail, text]) => (answer.includes(text) ? detail : []));
  };
  await expect
    .poll(() => read(admin, "GET status"), { interval: 250 })
    .toMatch(/dead-letters-lost.*messages-unroutable/);
  for (const [route, details] of Object.entries(DIAGNOSTIC_ROUTES))
    await expect.poll(() => shownBy(admin, route), { message: route }).toEqual(details);

  const routes = Object.values(MANAGEMENT_ROUTES)
    .flat()
    .filter((route) => route.startsWith("GET "));
  for (const [tag, pattern, forbidden] of [
    ["monitoring", "", ["routing key", "message id"]],
    ["policymaker", ".*", ["client name"]],
  ] as const) {
    await admin.ask("PUT", `users/${tag}`, { password: "secret", tags: tag });
    await admin.ask("PUT", `permissions/%2F/${tag}`, { configure: "", write: "", read: pattern });
    const user = new Http(admin.url, `${tag}:secret`);
    for (const route of routes) {
      const shown = await shownBy(user, route);
      expect
        .soft(
          forbidden.filter((detail) => shown.includes(detail)),
          `${tag}: ${route}`,
        )
        .toEqual([]);
    }
  }
});

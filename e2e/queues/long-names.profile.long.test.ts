// Names of 255 bytes, whose escaped form is too long for a consumer or stream of NATS.
import { afterEach, expect, it } from "vitest";
import { drain } from "../harness/amqplib/drain.ts";
import { channelOf, login, publish } from "../harness/amqplib/logins.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";

afterEach(releaseAll);

const long = (end: string) => "語".repeat(84) + end;
const [first, second, stream, exchange] = [long("一"), long("二"), long("三"), long("四")];

it.for([
  ["the default virtual host", "/"],
  ["an escaped virtual host", "a.prod"],
  ["a long virtual host", long("五")],
] as const)("works in %s, for a restricted user, and across a crash", async ([, name]) => {
  const options = {
    env: { AMQP_PROFILE: "rabbitmq", AMQP_USER: "guest:guest" },
    dataDir: temporaryFolder("long-names"),
    args: ["--management-port", "0"],
  };
  let gateway = await startGateway(options);
  let http = new Http(managementUrl(gateway));
  const vhost = encodeURIComponent(name);
  expect((await http.ask("PUT", `vhosts/${vhost}`, {})).status).toBeLessThan(300);
  await http.ask("PUT", "users/reader", { password: "reader", tags: "" });
  await http.ask("PUT", `permissions/${vhost}/reader`, { configure: "", write: ".*", read: `^${first}$` });
  const open = async (user: string) => await channelOf(await login(gateway.port, { user, password: user, vhost }));

  let channel = await open("guest");
  await channel.assertExchange(exchange, "x-delayed-message", { arguments: { "x-delayed-type": "direct" } });
  await channel.assertQueue(first);
  await channel.assertQueue(second, { maxPriority: 3 });
  await channel.assertQueue(stream, { arguments: { "x-queue-type": "stream" } });
  for (const queue of [first, second, stream]) await channel.bindQueue(queue, exchange, long("六"));
  channel.publish(exchange, long("六"), Buffer.from("all"), { headers: { "x-delay": 100 } });
  for (const queue of [first, second, stream])
    await expect.poll(() => channel.checkQueue(queue)).toMatchObject({ messageCount: 1 });
  channel.sendToQueue(second, Buffer.from("urgent"), { priority: 3 });
  await channel.waitForConfirms();
  await publish(await open("reader"), "", first, "own");
  expect(await channel.get(first)).toBeTruthy();

  await gateway.kill("SIGKILL");
  gateway = await startGateway(options);
  http = new Http(managementUrl(gateway));
  const reader = await open("reader");
  expect(await drain(reader, first)).toEqual(["all", "own"]);
  await expect(reader.get(second)).rejects.toThrow("403");
  await expect
    .poll(() => http.get(`queues/${vhost}`))
    .toContainEqual(expect.objectContaining({ name: second, messages: 2 }));
  channel = await open("guest");
  expect(await drain(channel, second)).toEqual(["urgent", "all"]);
  for (const queue of [first, second, stream]) await channel.deleteQueue(queue);
  expect(await channel.assertQueue(first)).toMatchObject({ messageCount: 0 });
  await gateway.stop();
});

// The troubles that rest on counters, whose tests reach inside the gateway. The others are in
// e2e/monitoring/remedies.long.test.ts.

import { channelOf, login, publish } from "@amqp/harness/amqplib/logins.ts";
import { checkLogged } from "@amqp/harness/fake.ts";
import { bootGateway } from "@amqp/harness/gateways/booted.ts";
import { Http, managementUrl } from "@amqp/harness/gateways/http.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { releaseAll } from "@amqp/harness/owned.ts";
import { TaskStatus } from "@amqp/jetstream/util";
import { afterAll, expect, it, onTestFinished, vi } from "vitest";
import { Rise } from "../../../packages/admin/src/health/rise.ts";

afterAll(releaseAll);

it("the failed syncs of an earlier gateway in this process are no trouble of a later one", async () => {
  const log = {
    debug: vi.fn(checkLogged),
    info: vi.fn(checkLogged),
    warn: vi.fn(checkLogged),
    error: vi.fn(checkLogged),
  };
  const syncs = new TaskStatus({ name: "disk-sync", failure: "a sync failed", log });
  for (const _ of [1, 2]) syncs.failed("EIO");
  const gateway = await bootGateway({ env: { NATS_URL: (await startNats()).url }, args: ["--management-port", "0"] });
  const http = new Http(managementUrl(gateway));
  expect(await http.get("status")).toEqual({ troubles: [] });
  syncs.failed("EIO");
  expect(await http.get("status")).toMatchObject({
    troubles: [{ kind: "disk-sync-failing", text: expect.stringMatching(/^1 failed sync /) }],
  });
  await gateway.stop();
});

it("a wrong password: the log names only that client, and the trouble ends five minutes after its correction", async () => {
  const env = { NATS_URL: (await startNats()).url, AMQP_USER: "admin:secret", AMQP_VHOSTS: "shop" };
  const gateway = await bootGateway({ env, args: ["--profile", "rabbitmq", "--management-port", "0"] });
  const http = new Http(managementUrl(gateway), "admin:secret");
  await http.ask("PUT", "permissions/shop/admin", { configure: ".*", write: ".*", read: ".*" });
  const troubles = async (): Promise<unknown> => (await http.get("status")).troubles;
  const logIn = (password: string): ReturnType<typeof login> =>
    login(gateway.port, { user: "admin", password, vhost: "shop" });
  const innocent = await channelOf(await logIn("secret"));
  await innocent.assertQueue("innocent");
  await publish(innocent, "", "innocent", "kept");
  await expect(logIn("outdated")).rejects.toThrow("403");
  await expect.poll(troubles).toMatchObject([
    {
      kind: "logins-refused",
      text: expect.stringMatching(/^1 refused login /),
      remedy: expect.stringMatching(/current password .* log names/),
    },
  ]);
  expect(gateway.lines.filter(({ msg }) => msg === "login refused")).toMatchObject([
    { peer: expect.stringMatching(/^127\.0\.0\.1:\d+$/) },
  ]);
  // Only the counters' clock is set forward, since the process's clock would also end the leases.
  const { record } = Rise.prototype;
  const later = vi.spyOn(Rise.prototype, "record").mockImplementation(function (
    this: Rise,
    value,
    at = performance.now(),
  ) {
    record.call(this, value, at + 300_000);
  });
  onTestFinished(() => later.mockRestore());
  await logIn("secret");
  await expect.poll(troubles).toEqual([]);
  expect(await innocent.checkQueue("innocent")).toMatchObject({ messageCount: 1 });
});

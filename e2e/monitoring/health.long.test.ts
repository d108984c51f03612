// Causes each trouble on two gateways and three NATS servers. Stalled queues take 30 seconds, and are in
// alarms.long.test.ts.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { channelOf, login } from "../harness/amqplib/logins.ts";
import { runCommand } from "../harness/gateways/command.ts";
import { startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { NatsCluster } from "../harness/nats/cluster.ts";
import { releaseAll, temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { connect, connectionString, entityFile } from "../harness/servicebus/namespace.ts";
import { burst, MIB } from "../harness/sites/site.ts";
import { faultsOf, screenshot } from "../management/page/browser.ts";
import { expectAlerts, expectReported, openOverview, withoutTools } from "./reported.ts";

afterAll(releaseAll);

it.skipIf(withoutTools)(
  "reports each trouble in status, check, an alert and the page, until it is repaired",
  async () => {
    const folder = temporaryFolder("health");
    const [cert, key] = [join(folder, "cert.pem"), join(folder, "key.pem")];
    const issue = (days: number): unknown =>
      execFileSync(
        "openssl",
        [...`req -x509 -newkey ed25519 -nodes -subj /CN=mq -days ${days}`.split(" "), "-out", cert, "-keyout", key],
        { stdio: "ignore" },
      );
    issue(90);
    const cluster = await NatsCluster.start();
    const env = {
      ...{
        NATS_URL: cluster.urls,
        AMQP_STREAM_REPLICAS: "3",
        AMQP_STREAM_MAX_BYTES: "4MiB",
        AMQP_EXPECTED_GATEWAYS: "2",
      },
      ...{
        AMQP_PROFILE: "rabbitmq",
        AMQP_USER: "admin:secret",
        AMQP_VHOSTS: "shop",
        AMQP_TLS_CERT: cert,
        AMQP_TLS_KEY: key,
      },
      ...{ AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "jobs" }]), AMQP_SERVICEBUS_EMULATOR_KEY: "always" },
      ...{ AMQP_SERVICEBUS_ADMIN_PORT: "none", AMQP_MAX_REPLICATED_QUEUES: "6" },
    };
    const args = ["--ops-port", "0", "--management-port", "0", "--tls-port", "0"];
    const [gateway, second] = [await startGateway({ env, args }), await startGateway({ env, args })];
    const http = new Http(managementUrl(gateway), "admin:secret");
    const status = async () => {
      const { code, out } = await runCommand(["status", "--json"], { NATS_URL: cluster.urls });
      return { code, ...JSON.parse(out) };
    };
    const troubles = async (): Promise<string> => JSON.stringify((await http.ask("GET", "status")).body);
    await expect.poll(status).toEqual({ code: 0, status: "ok", troubles: [] });

    // Each gateway knows of the other's troubles.
    await expect(login(second.port, { user: "admin", password: "wrong" })).rejects.toThrow("403");
    await expect.poll(status).toMatchObject({ code: 1, troubles: [{ kind: "logins-refused" }] });
    await expect.poll(troubles).toContain(`process ${second.pid}`);
    await second.crash();

    const channel = await channelOf(await login(gateway.port, { user: "admin", password: "secret", vhost: "shop" }));
    // With the entity, these are the five replicated queues.
    for (const queue of ["backlog", "q1", "q2", "q3"])
      await channel.assertQueue(queue, { arguments: { "x-queue-type": "quorum" } });
    await channel.assertQueue("work", { messageTtl: 0, deadLetterExchange: "amq.fanout" });
    await channel.assertQueue("retry", { messageTtl: 3_600_000, deadLetterExchange: "", deadLetterRoutingKey: "work" });
    await channel.assertQueue("dead");
    for (const queue of ["dead", "retry"]) await channel.bindQueue(queue, "amq.fanout", "");
    const client = connect(connectionString(gateway.port));
    const [sender, receiver] = [client.createSender("jobs"), client.createReceiver("jobs")];
    const failOnce = async (): Promise<string> => {
      await burst(channel, "work", 1, 1);
      await sender.sendMessages({ body: "m" });
      for (const message of await receiver.receiveMessages(1)) await receiver.deadLetterMessage(message);
      return await troubles();
    };
    await expect.poll(failOnce, { interval: 2_000 }).toMatch(/^(?=.*queue dead)(?=.*entity jobs)/);
    expect(await troubles()).not.toContain("queue retry");
    await client.close();

    issue(3);
    await new Http(http.url, "nobody:wrong").ask("GET", "overview");
    const value = { "src-uri": "amqp:///nowhere", "src-queue": "a", "dest-uri": "amqp:///nowhere", "dest-queue": "b" };
    await http.ask("PUT", "parameters/shovel/shop/lost", { value });
    await until(async () => (await burst(channel, "backlog", 1, MIB / 16)) === 0);

    const page = await openOverview(gateway, "admin", "secret");
    await expectReported(gateway, cluster.urls, page, [
      ["gateways-missing", "1 of 2", "AmqpGatewayMissing"],
      ["storage-low", "stream AMQP uses", "AmqpStreamAlmostFull"],
      ["storage-full", "publishers are refused", "AmqpStorageFull"],
      ["dead-letters-growing", "queue dead in vhost shop", "AmqpDeadLettersGrowing"],
      ["dead-letters-growing", "entity jobs", "AmqpDeadLettersGrowing"],
      ["shovel-failed", "lost in vhost shop.*nowhere", "AmqpShovelFailed"],
      ["logins-refused", "1 refused login", "AmqpLoginsFail"],
      ["certificate-expiring", "cert.pem expires", "AmqpCertificateExpiring"],
      ["replicated-queues", "5 of 6", "AmqpManyReplicatedQueues"],
    ]);
    const [{ dead_letters: deadLetters }] = await http.get("servicebus");
    await expect
      .poll(() => page.locator("dt:text('Dead-lettered messages') + dd").textContent())
      .toBe(`${deadLetters}`);
    // The charts open with the time before the first message.
    expect((await http.get("overview/history"))[0]).toMatchObject({ ready: 0, dead_letters: 0, publish: 0 });
    expect(await faultsOf(page)).toEqual([]);
    await screenshot(page, "troubles");

    const [{ replicas }] = await http.get("storage");
    const follower = cluster.server(replicas[1].server);
    await follower.kill("SIGKILL");
    await expectReported(gateway, cluster.urls, page, [["copies-missing", replicas[1].server, "AmqpCopiesMissing"]]);
    await page.close();

    issue(90);
    await follower.start();
    for (const path of ["parameters/shovel/shop/lost", "queues/shop/backlog", "queues/shop/dead/contents"])
      await expect.poll(async () => (await http.ask("DELETE", path)).status).toBeOneOf([204, 404]);
    await expect
      .poll(troubles, { interval: 1_000 })
      .toMatch(/^(?!.*(copies-|storage-|queue dead|shovel-|certificate-|replicated-|not-ready)).*gateways-missing/);

    await gateway.stop();
    await expect
      .poll(status)
      .toMatchObject({ code: 2, troubles: [{ kind: "gateways-missing", severity: "critical" }] });
    await expectAlerts(new Map(), ["AmqpNoGateway"]);
    await cluster.stop();
    expect(await status()).toMatchObject({
      code: 2,
      troubles: [...Array(3).fill({ kind: "nats-server-down" }), { kind: "not-ready" }],
    });
  },
);

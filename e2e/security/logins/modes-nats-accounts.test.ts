// What befalls one account of the mode `nats` is no matter to the others: the gateway's login is refused, its bucket
// deleted.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { jetstreamManager } from "@nats-io/jetstream";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { drain } from "../../harness/amqplib/drain.ts";
import { channelOf, closing, login, publish } from "../../harness/amqplib/logins.ts";
import { type BootedGateway, bootGateway } from "../../harness/gateways/booted.ts";
import { app, DocumentedNats, umbrella } from "../../harness/nats/documented-nats.ts";
import { releaseAll } from "../../harness/owned.ts";
import { until } from "../../harness/patience.ts";

const OWN = "change-me-umbrella }";
const OTHER = "another }";

let natsServer: DocumentedNats;

beforeAll(async () => {
  natsServer = await DocumentedNats.start();
});
afterEach(() => natsServer.replace("", ""));
afterAll(releaseAll);

const errors = ({ lines }: BootedGateway): string =>
  lines
    .filter(({ level }) => level === "error")
    .map(({ msg }) => msg)
    .join("\n");

/** The queue `jobs` of UMBRELLA, once the gateway serves that account. */
async function queueOf(gateway: BootedGateway): ReturnType<typeof channelOf> {
  const connection = await until(() => login(gateway.port, umbrella).catch(() => false as const));
  const channel = await channelOf(connection);
  await channel.assertQueue("jobs");
  return channel;
}

it("an account that does not let the gateway in any more is left, and served again once it does", async () => {
  const gateway = await bootGateway({ env: natsServer.env });
  const acme = await channelOf(await login(gateway.port, app));
  await acme.assertQueue("jobs");
  const theirs = await login(gateway.port, umbrella);
  const channel = await channelOf(theirs);
  await channel.assertQueue("jobs");
  await publish(channel, "", "jobs", "kept");
  const closed = closing(theirs);
  await natsServer.replace(OWN, OTHER);
  expect(await closed).toMatchObject({ code: 320 });
  await expect.poll(() => errors(gateway)).toMatch(/account UMBRELLA is not served: .*AMQP_NATS_ACCOUNTS/);
  await expect(login(gateway.port, umbrella)).rejects.toThrow();
  await publish(acme, "", "jobs", "goes on");
  expect(await drain(acme, "jobs")).toEqual(["goes on"]);
  await natsServer.replace("", "");
  expect(await drain(await queueOf(gateway), "jobs")).toEqual(["kept"]);
});

it("an account that does not let the gateway in when it starts is served once its login is corrected in the file", async () => {
  const path = join(natsServer.folder, "wrong.json");
  const write = (password: string): void => {
    const logins = {
      UMBRELLA: { user: "gateway-umbrella", password },
      ACME: { user: "gateway", password: "change-me-acme" },
    };
    writeFileSync(path, JSON.stringify(logins));
  };
  write("secret-in-it");
  const gateway = await bootGateway({ env: { ...natsServer.env, AMQP_NATS_ACCOUNTS: path } });
  expect(errors(gateway)).toMatch(/account UMBRELLA is not served: .*AMQP_NATS_ACCOUNTS/);
  expect(errors(gateway)).not.toContain("secret-in-it");
  await channelOf(await login(gateway.port, app));
  write("change-me-umbrella");
  await queueOf(gateway);
});

it("an account whose bucket is deleted begins anew, and the others' clients stay connected", async () => {
  const gateway = await bootGateway({ env: natsServer.env });
  const acme = await channelOf(await login(gateway.port, app));
  await acme.assertQueue("jobs");
  const theirs = await login(gateway.port, umbrella);
  const closed = closing(theirs);
  const native = await natsServer.dial({ user: umbrella.user, pass: umbrella.password });
  await (await jetstreamManager(native)).streams.delete("KV_amqp");
  await native.close();
  expect(await closed).toMatchObject({ code: 320 });
  await publish(acme, "", "jobs", "goes on");
  expect(await drain(acme, "jobs")).toEqual(["goes on"]);
  const again = await queueOf(gateway);
  await publish(again, "", "jobs", "new");
  expect(await drain(again, "jobs")).toEqual(["new"]);
});

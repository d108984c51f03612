// Users with the PBKDF2 hashes of RabbitMQ 4.4 move in both directions, and log in on every gateway.
import { pbkdf2Sync } from "node:crypto";
import { expect, it } from "vitest";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { startNats } from "../../harness/nats/server.ts";

const PBKDF2 = "rabbit_password_hashing_pbkdf2_sha256";
/** The password `sécret` with the salt `0123456789abcdef`, computed by Python's hashlib. */
const HASH = "MDEyMzQ1Njc4OWFiY2RlZkd/OpzUroLz9Gz3T1c8Hcqf5cw922Ks4q4yh+JOBaHv";

it("a PBKDF2 user is imported, logs in, keeps the algorithm with a new password, and is exported", async () => {
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_USER: "admin:secret", NATS_URL: (await startNats()).url };
  const first = await bootGateway({ env, args: ["--management-port", "0"] });
  const second = await bootGateway({ env });
  const http = new Http(managementUrl(first), "admin:secret");
  const ada = { name: "ada", password_hash: HASH, hashing_algorithm: PBKDF2, tags: ["management"] };
  const permissions = [{ user: "ada", vhost: "/", configure: "^ada\\.", write: "", read: "" }];
  await http.ask("POST", "definitions", { users: [ada], permissions });
  expect((await http.get("definitions")).users).toContainEqual(expect.objectContaining(ada));

  const logsIn = (password: string) => login(second.port, { user: "ada", password }).then(Boolean, () => false);
  expect(await Promise.all(["sécret", "secret", "sécret", ""].map(logsIn))).toEqual([true, false, true, false]);
  expect(await new Http(http.url, "ada:sécret").get("whoami")).toMatchObject({ name: "ada" });

  await http.ask("PUT", "users/ada", { password: "new" });
  const changed = await http.get("users/ada");
  const stored = Buffer.from(changed.password_hash, "base64");
  expect(changed.hashing_algorithm).toBe(PBKDF2);
  expect(stored.subarray(16)).toEqual(pbkdf2Sync("new", stored.subarray(0, 16), 600_000, 32, "sha256"));
  expect(await Promise.all(["new", "sécret"].map(logsIn))).toEqual([true, false]);

  const { ok: hash } = (await http.ask("POST", "auth/hash_password", { password: "hashed" })).body;
  await http.ask("PUT", "users/ada", { password_hash: hash });
  const connection = await login(second.port, { user: "ada", password: "hashed" });

  // The right to configure applies to the name that the prefix gives.
  const declare = async (prefix: string) =>
    (await channelOf(connection)).assertQueue("", { arguments: { "x-name-prefix": prefix } });
  expect((await declare("ada.replies")).queue).toMatch(/^ada\.replies-/);
  await expect(declare("bob.replies")).rejects.toThrow(/403.*bob\.replies-/);
});

// Provokes the refusals on a real RabbitMQ and under the profile. Whatever only the gateway refuses has its
// reason in the manual.
import { createPublicKey } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ACTIVE_REFUSALS as REFUSALS, type RefusalName } from "@amqp/broker";
import { FrameType, fromPlain } from "@amqp/codec";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { signing } from "../../../packages/protocols/test/auth/issuer.ts";
import { freePort } from "../../harness/free-ports.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { type AmqpSocket, methodOf } from "../../harness/socket.ts";
import { CONNECTION } from "../../refusals/connection-refusals.ts";
import { newExchange, newQueue } from "../../refusals/declaring.ts";
import { NOT_IMPLEMENTED } from "../../refusals/not-implemented.ts";
import { type Case, openSocket, type Scene } from "../../refusals/refused.ts";
import { WRONG } from "../../refusals/wrong.ts";
import { type Broker, newTenant, PREPARED } from "./prepared-refusals.ts";
import { missingRabbitMq, startRabbitMqWith } from "./rabbitmq.ts";

type Attempt = Pick<Case, "when" | "from" | "env" | "provoke">;

async function newStream({ socket, name }: Scene): Promise<string> {
  socket.send(1, "queue.declare", { queue: name(), durable: true, arguments: fromPlain({ "x-queue-type": "stream" }) });
  return (await socket.expect("queue.declare-ok")).queue;
}

/** The refusals that only the profile has, and rare input. */
const FURTHER: readonly (readonly [RefusalName, string, Case["provoke"]])[] = [
  ["transaction", "commits outside a transaction", ({ socket }) => socket.send(1, "tx.commit", {})],
  ["recover-in-place", "recovers without requeue", ({ socket }) => socket.send(1, "basic.recover", {})],
  [
    "stream-operation",
    "gets from a stream",
    async (scene) => scene.socket.send(1, "basic.get", { queue: await newStream(scene) }),
  ],
  [
    "stream-prefetch",
    "consumes a stream without a prefetch",
    async (scene) => scene.socket.send(1, "basic.consume", { queue: await newStream(scene) }),
  ],
  [
    "invalid-binding",
    "binds with an unknown x-match",
    async (scene) => {
      const [queue, exchange] = [await newQueue(scene), await newExchange(scene, "headers")];
      scene.socket.send(1, "queue.bind", { queue, exchange, arguments: fromPlain({ "x-match": "some" }) });
    },
  ],
  [
    "invalid-hash-source",
    "hashes two things",
    ({ socket, name }) => {
      const sources = fromPlain({ "hash-header": "a", "hash-property": "message_id" });
      socket.send(1, "exchange.declare", { exchange: name(), type: "x-consistent-hash", arguments: sources });
    },
  ],
  [
    "no-filter",
    "declares an x-local-random exchange",
    ({ socket, name }) => socket.send(1, "exchange.declare", { exchange: name(), type: "x-local-random" }),
  ],
  ["no-subject", "publishes with control characters", ({ socket }) => socket.publish(1, { routingKey: "a\r\n\t\0" })],
  ["no-subject", "names a queue with a tab", ({ socket }) => socket.send(1, "queue.declare", { queue: "a\tb" })],
  [
    "no-subject",
    "uses a key that is not UTF-8",
    ({ socket }) => {
      const frame = methodOf(1, "basic.publish", { exchange: "amq.direct", routingKey: "~" });
      frame[frame.lastIndexOf("~")] = 0xe9;
      socket.write(frame);
      socket.frame(FrameType.HEADER, 1, Buffer.from([0, 60, ...Buffer.alloc(12)]));
    },
  ],
];

/** A case with settings tests a limit that the operator has chosen. */
const ATTEMPTS = [
  ...Object.entries({ ...NOT_IMPLEMENTED, ...WRONG, ...CONNECTION }).flatMap(([name, cases]) =>
    cases.filter(({ env }) => env === undefined).map((attempt): [string, Attempt] => [name, attempt]),
  ),
  ...FURTHER.map(([name, when, provoke]): [string, Attempt] => [name, { when, provoke }]),
];

/** The attempts that only the gateway refuses, with the words of their rows in the manual. */
const STATED: Readonly<Record<string, string>> = {
  "announces 140 MiB on twenty channels": "`too-much-assembling`",
  "sends 24 KiB before it is known": "`handshake-too-long`",
  "names a queue with a tab": "a control character in the name",
  "uses a key that is not UTF-8": "is not UTF-8",
  "declares an x-local-random exchange": "an `x-local-random` exchange",
};

/** Limits that only the gateway has. Their cases lower them. */
const OWN_LIMITS = (["too-many", "too-many-in-namespace", "too-many-from-address"] as const).flatMap((name) =>
  (WRONG[name] ?? CONNECTION[name] ?? []).map((attempt) => [name, attempt.when, attempt] as const),
);

const MANUAL = readFileSync(new URL("../../../docs/reference/differences.md", import.meta.url), "utf8");
const REASONS = /### Refused only here\n(.*?)\n#/s.exec(MANUAL)?.[1] ?? "";

it("each refusal is compared, or has its reason in the manual", () => {
  const others = Object.keys(REFUSALS).filter(
    (name) => ![...ATTEMPTS, ...PREPARED].some(([compared]) => compared === name),
  );
  expect(
    [...others.map((name) => `\`${name}\``), ...Object.values(STATED)].filter((words) => !REASONS.includes(words)),
  ).toEqual([]);
});

let names = 0;

/** With `awaitsClose`, no other answer ends the wait: RabbitMQ can answer the next step before it sends its refusal. */
async function isAccepted(
  port: number,
  refusal: string,
  { from = "channel", provoke }: Attempt,
  awaitsClose: boolean = false,
): Promise<boolean> {
  const at = { host: "127.0.0.1", port };
  const sockets: AmqpSocket[] = [];
  const open = async (stage: typeof from): Promise<AmqpSocket> => {
    const opened = await openSocket(at, stage);
    sockets.push(opened);
    return opened;
  };
  const socket = await open(from);
  try {
    await provoke({ at, socket, name: () => `compared-${names++}`, another: () => open("channel") });
    // The next step is answered only if the attempt was accepted.
    if (refusal.startsWith("tune")) socket.send(0, "connection.open", { virtualHost: "/" });
    if (refusal === "handshake-too-long")
      socket.send(0, "connection.start-ok", { mechanism: "PLAIN", response: "\0guest\0guest" });
    if (from === "connection") socket.send(99, "channel.open", {});
    if (from === "channel") socket.send(1, "basic.cancel", { consumerTag: "next" });
    for (;;) {
      const received = await socket.next();
      if (received.kind === "closed") return false;
      if (received.kind !== "method") continue;
      if (received.method.name.endsWith(".close")) return false;
      if (awaitsClose) continue;
      if (from !== "channel" || received.method.name === "basic.cancel-ok") return true;
    }
  } finally {
    for (const each of sockets) each.destroy();
  }
}

describe.skipIf(missingRabbitMq() !== undefined)("RabbitMQ and the gateway", () => {
  let brokers: readonly [rabbitMq: Broker, gateway: Broker];
  beforeAll(async () => {
    const [folder, key, management] = [temporaryFolder("compared"), await signing("k", "RS256"), await freePort()];
    const [keyFile, confFile] = [join(folder, "key.pem"), join(folder, "rabbitmq.conf")];
    const conf = [
      "auth_backends.1 = internal",
      "auth_backends.2 = oauth2",
      "auth_oauth2.resource_server_id = amqp",
      `auth_oauth2.signing_keys.k = ${keyFile}`,
    ].join("\n");
    writeFileSync(keyFile, createPublicKey({ key: key.jwk, format: "jwk" }).export({ type: "spki", format: "pem" }));
    writeFileSync(confFile, conf);
    const plugins = ["rabbitmq_consistent_hash_exchange", "rabbitmq_auth_backend_oauth2"];
    // By default, RabbitMQ looks for late acknowledgements once a minute.
    const { url } = await startRabbitMqWith(
      conf,
      management,
      plugins,
      "+S 1 +sbwt none -rabbit channel_tick_interval 500",
    );
    const gateway = await bootGateway({
      args: ["--profile=rabbitmq", "--user=guest:guest", "--management-port=0"],
      env: { RABBITMQ_CONFIG_FILE: confFile, AMQP_LOGIN_DELAY: "0" },
    });
    brokers = [
      { port: Number(new URL(url).port), http: new Http(`http://127.0.0.1:${management}`), key },
      { port: gateway.port, http: new Http(managementUrl(gateway)), key },
    ];
  });
  afterAll(releaseAll);

  it.concurrent.each(ATTEMPTS.map(([name, attempt]) => [name, attempt.when, attempt] as const))(
    "%s: a client that %s",
    async (name, when, attempt) => {
      const [[rabbitMq, gateway], isStated] = [brokers, when in STATED];
      const here = await isAccepted(gateway.port, name, attempt, isStated);
      // An unfinished handshake is closed in any case.
      const there = await isAccepted(rabbitMq.port, name, attempt, !here && !isStated && attempt.from !== "socket");
      expect(there && !here, "only the gateway refuses it").toBe(isStated);
    },
  );

  it.each(PREPARED)("%s: the answers are %s", async (name, expected, attempt) => {
    const tenants = await Promise.all(brokers.map((broker) => newTenant(broker, name)));
    const answers = await Promise.all(tenants.map((tenant) => attempt(tenant).then(String, String)));
    const isSame = expected instanceof RegExp;
    expect(answers).toEqual(
      (isSame ? [expected, expected] : expected).map((pattern) => expect.stringMatching(pattern)),
    );
    if (!isSame) expect(REASONS).toContain(`| \`${name}\``);
  });

  it.each(OWN_LIMITS)("%s: only the gateway refuses a client that %s", async (name, _, attempt) => {
    const limited = await bootGateway({ args: ["--profile=rabbitmq"], env: { ...attempt.env } });
    onTestFinished(limited.stop);
    const accepted = await Promise.all([brokers[0], limited].map(({ port }) => isAccepted(port, name, attempt)));
    expect(accepted).toEqual([true, false]);
  });
});

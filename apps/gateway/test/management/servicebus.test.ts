// A Service Bus request over HTTP needs its right, and a refused one changes nothing.
import { createHmac } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { bootGateway } from "@amqp/harness/gateways/booted.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { beforeAll, expect, it } from "vitest";

const LIMIT = 256 * 1024;
const UNKNOWN_LOCK = "q/messages/1/00000000-0000-0000-0000-000000000000";
const UPDATE = { "if-match": "*" };

function sign(name: string, path = "", key = "secret"): string {
  const [resource, expiry] = [encodeURIComponent(`sb://localhost/${path}`), 2 ** 32];
  const signature = createHmac("sha256", key).update(`${resource}\n${expiry}`).digest("base64");
  return `SharedAccessSignature sr=${resource}&sig=${encodeURIComponent(signature)}&se=${expiry}&skn=${name}`;
}

const TOKENS = {
  nobody: "",
  manager: sign("Manage"),
  sender: sign("Send"),
  listener: sign("Listen"),
  "a wrong key": sign("Manage", "", "wrong"),
  "the manager of new": sign("Manage", "new"),
};

const entry = (kind = "Queue", content = ""): string =>
  `<entry xmlns="http://www.w3.org/2005/Atom"><content type="application/xml"><${kind}Description xmlns="http://schemas.microsoft.com/netservices/2010/10/servicebus/connect">${content}</${kind}Description></content></entry>`;
const forwarding = (name: string): string => entry("Queue", `<${name}>sb://localhost/q</${name}>`);

async function open(env: Record<string, string>) {
  const { port } = await bootGateway({ env: { AMQP_SERVICEBUS: "1", AMQP_SERVICEBUS_ADMIN_PORT: "none", ...env } });
  return async (who: keyof typeof TOKENS, route: string, body: string | null = null, headers: object = {}) => {
    const [method = "", path = ""] = route.split(" ");
    const response = await fetch(new URL(path, `http://127.0.0.1:${port}`), {
      method,
      body,
      headers: { authorization: TOKENS[who], ...headers },
    });
    return { status: response.status, text: await response.text(), lock: response.headers.get("location") };
  };
}

let ask: Awaited<ReturnType<typeof open>>;
const count = async (): Promise<number> =>
  Number(/<MessageCount>(\d+)/.exec((await ask("manager", "GET q")).text)?.[1]);
beforeAll(async () => {
  const file = join(temporaryFolder("keys"), "keys.json");
  const keys = ["Manage", "Send", "Listen"].map((right) => [right, { key: "secret", rights: [right] }]);
  writeFileSync(file, JSON.stringify(Object.fromEntries(keys)));
  ask = await open({ AMQP_SERVICEBUS_KEYS: file, AMQP_SERVICEBUS_TIER: "standard" });
  expect(await ask("manager", "PUT q", entry())).toMatchObject({ status: 201 });
  expect(await ask("sender", "POST q/messages", "a")).toMatchObject({ status: 201 });
});

it.for<[keyof typeof TOKENS, string, number, string?, object?]>([
  ["nobody", "DELETE $entities", 401],
  ["a wrong key", "GET missing", 401],
  ["sender", "GET q", 401],
  ["sender", "PUT new", 401, entry()],
  ["listener", "DELETE q", 401],
  ["listener", "DELETE $messages", 401],
  ["listener", "POST q/messages", 401, "b"],
  ["sender", "DELETE q/messages/head", 401],
  ["sender", `DELETE ${UNKNOWN_LOCK}`, 401],
  ["the manager of new", "DELETE q", 401],
  ["the manager of new", "POST $reset", 401],
  ["the manager of new", "PUT new", 401, forwarding("ForwardTo")],
  ["the manager of new", "PUT new", 401, forwarding("ForwardDeadLetteredMessagesTo")],
  ["manager", "PUT new", 401, forwarding("ForwardTo"), { servicebussupplementaryauthorization: TOKENS.sender }],
  ["manager", "DELETE $messages?queue=other", 400],
  ["manager", "DELETE $entities?namespace=other", 400],
  ["manager", "DELETE $entities?namespace=Manage&namespace=other", 400],
  ["manager", "DELETE q?namespace=other", 400],
  ["manager", "DELETE $reset", 405],
  ["manager", "GET $reset", 405],
  ["manager", "DELETE $Resources/queues", 405],
  ["manager", "POST new", 405, entry()],
  ["manager", "PUT q", 409, entry()],
  ["manager", "PUT new", 404, entry(), UPDATE],
  ["manager", "PUT q", 400, entry("Topic"), UPDATE],
  ["manager", "GET q/messages/head", 200],
  ["listener", "DELETE q/messages/head?timeout=-1", 400],
  ["listener", `DELETE ${UNKNOWN_LOCK}`, 404],
  ["sender", "POST missing/messages", 410, "b"],
  ["sender", "POST q/messages", 413, "b".repeat(LIMIT + 1)],
])("%s asks %s, gets %i and changes nothing", async ([who, route, status, body, headers]) => {
  expect(await ask(who, route, body, headers)).toMatchObject({ status });
  expect(await count()).toBe(1);
  expect((await ask("manager", "GET new")).text).not.toContain("QueueDescription");
});

it("a locked message stays until it is completed", async () => {
  for (const method of ["PUT", "DELETE"]) {
    const { text, lock } = await ask("listener", "POST q/messages/head");
    expect(text).toBe("a");
    for (const each of ["POST", method]) expect((await ask("listener", `${each} ${lock}`)).status).toBe(200);
  }
  await expect.poll(count).toBe(0);
});

it("deleting all messages keeps the entities", async () => {
  await ask("sender", "POST q/messages", "a");
  await ask("manager", "DELETE $messages");
  expect(await count()).toBe(0);
  await ask("manager", "DELETE $entities");
  expect(await count()).toBeNaN();
});

it("without keys, only a reset needs no token, unless a web page asks for it", async () => {
  const askOpen = await open({});
  expect((await askOpen("nobody", "POST $reset")).status).toBe(200);
  expect((await askOpen("nobody", "POST $reset", null, { origin: "https://page.test" })).status).toBe(401);
  expect((await askOpen("nobody", "PUT q", entry())).status).toBe(401);
});

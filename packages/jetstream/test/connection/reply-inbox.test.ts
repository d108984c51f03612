import { Buffer } from "node:buffer";
import { quietLog } from "@amqp/harness/fake.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { type NatsConnection, NoRespondersError, PermissionViolationError, TimeoutError } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { afterEach, describe, expect, it } from "vitest";
import { Connection, sharedBy } from "../../src/connection/connection.ts";
import { ReplyInbox } from "../../src/connection/reply-inbox.ts";
import { ClientWire, type Wire } from "../../src/connection/wire.ts";

const log = quietLog;

const wireOf = (connection: NatsConnection) => sharedBy(connection).wire;

const ends: (() => Promise<void>)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
});

async function start(config?: string): Promise<NatsConnection> {
  const server = await startNats({ conf: config ?? "" });
  ends.push(() => server.stop());
  const connection = await connect({ servers: server.url });
  ends.push(() => connection.close());
  return connection;
}

const kinds: readonly (readonly [string, (connection: NatsConnection) => Wire])[] = [
  ["by hand", wireOf],
  ["through the client", (connection) => new ClientWire(connection)],
];

describe.each(kinds)("requests on one inbox: %s", (_, make) => {
  it("get their answers, in any order of arrival", async () => {
    const connection = await start();
    const held: (() => void)[] = [];
    connection.subscribe("echo", {
      callback: (_error, message) => {
        const fields =
          message.headers === undefined ? "" : ` ${message.headers.get("One")}${message.headers.get("Two")}`;
        held.push(() => message.respond(`${message.string()}${fields}`));
        if (held.length === 3) for (const answer of held.reverse()) answer();
      },
    });
    const inbox = new ReplyInbox(make(connection));
    const answers = await Promise.all([
      inbox.request("echo", "schön", { timeout: 5_000 }),
      inbox.request("echo", Buffer.from("octets"), { timeout: 5_000, headers: { One: "1", Two: "2" } }),
      inbox.request("echo", "", { timeout: 5_000, atOnce: true }),
    ]);
    expect(answers).toEqual(["schön", "octets 12", ""]);
  });

  it("fail as the client's own do, and cost no connection", async () => {
    const connection = await start();
    connection.subscribe("silent", { callback: () => undefined });
    let reconnects = 0;
    void (async () => {
      for await (const { type } of connection.status()) if (type === "disconnect") reconnects++;
    })();
    const inbox = new ReplyInbox(make(connection));
    const ask = (subject: string, payload: string | Uint8Array = ""): Promise<string> =>
      inbox.request(subject, payload, { timeout: 100 });
    await expect(ask("nobody")).rejects.toBeInstanceOf(NoRespondersError);
    await expect(ask("silent")).rejects.toBeInstanceOf(TimeoutError);
    await expect(ask("two words")).rejects.toThrow();
    await expect(ask("large", Buffer.alloc((connection.info?.max_payload ?? 0) + 1))).rejects.toThrow();
    // A server that is sent what it does not take ends the connection.
    await connection.flush();
    expect(reconnects).toBe(0);
  });
});

describe("requests that the server does not permit", () => {
  const login = (permissions: string): string =>
    `authorization { users: [{ user: a, password: b, permissions: ${permissions} }] }\nno_auth_user: a`;

  it("fail by themselves, and are told to others who wait for that", async () => {
    const connection = await start(login('{ publish: ["fine"], subscribe: ["fine", "_INBOX.>"] }'));
    const denied: string[] = [];
    const listener = { down: () => {}, up: () => {}, denied: (subject: string) => void denied.push(subject) };
    const requests = new Connection(connection, "test", listener, log);
    const options = { timeout: 5_000 };
    const fine = requests.request("fine", "", options);
    await expect(requests.request("forbidden", "", options)).rejects.toBeInstanceOf(PermissionViolationError);
    await expect(fine).rejects.toBeInstanceOf(NoRespondersError);
    expect(denied).toEqual(["forbidden"]);
  });

  it("fail where it permits no inbox", async () => {
    const inbox = new ReplyInbox(wireOf(await start(login('{ publish: [">"], subscribe: ["fine"] }'))));
    for (let time = 0; time < 2; time++)
      await expect(inbox.request("fine", "", { timeout: 5_000 })).rejects.toBeInstanceOf(PermissionViolationError);
  });
});

it("all requests of a connection share one subscription, however many virtual hosts were opened on it", async () => {
  const connection = await start();
  let subscriptions = 0;
  const subscribe = connection.subscribe.bind(connection);
  connection.subscribe = (...subscribed) => {
    subscriptions++;
    return subscribe(...subscribed);
  };
  for (let host = 0; host < 3; host++) {
    const opened = new Connection(connection, "test", { down: () => {}, up: () => {}, denied: () => {} }, log);
    expect(JSON.parse(await opened.request("$JS.API.INFO", "", { timeout: 5_000 }))).toHaveProperty("streams");
    opened.close();
  }
  expect(subscriptions).toBe(1);
});

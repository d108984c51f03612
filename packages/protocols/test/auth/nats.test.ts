import { fake, quietLog } from "@amqp/harness/fake.ts";
import { startNats } from "@amqp/harness/nats/server.ts";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { Health } from "../../../core/src/host/health.ts";
import { type Account, NatsAuthenticator, type NatsLogin } from "../../src/auth/nats.ts";

const log = quietLog;

it("tries a login again with new connections, unless NATS has refused it", async () => {
  const nats = await startNats({ conf: "accounts { shop: { users: [{ user: ada, password: secret }] } }" });
  onTestFinished(() => nats.stop());
  const own = await connect({ servers: nats.url, user: "ada", pass: "secret" });
  onTestFinished(() => own.close());
  const dialed: NatsLogin[] = [];
  const dial = async (login: NatsLogin) => {
    const count = dialed.push(login);
    const pass = login.kind === "user" ? login.password : "";
    const connection: NatsConnection = await connect({ servers: nats.url, user: "ada", pass });
    if (count === 1) await connection.close();
    return { publishing: connection, delivering: connection, close: () => connection.close() };
  };
  const open = async () => ({ virtualHost: {}, holdsTransient: false, close: async () => undefined });
  const accounts = new Map([["shop", { account: fake<Account>({ connection: own, open }) }]]);
  const authenticator = new NatsAuthenticator(accounts, dial, new Health(log, 1_000));
  onTestFinished(() => authenticator.close());
  const logIn = (password: string) =>
    authenticator.authenticate({ mechanism: "PLAIN", user: "ada", password, peer: "" });

  expect(await logIn("secret")).toMatchObject({ user: "ada", vhosts: ["shop"] });
  expect(dialed).toHaveLength(2);
  expect(await logIn("wrong")).toEqual({ refused: expect.stringContaining("NATS refuses this login") });
  expect(dialed).toHaveLength(3);
});

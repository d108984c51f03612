// A NATS login enters an account only if NATS names exactly that one, and the login receives a secret published there.
import { expect, it, onTestFinished, vi } from "vitest";
import { NatsAuthenticator } from "../../src/auth/nats.ts";

it.for([
  [["shop", "shop"], "the secret", undefined],
  [["shop"], "another text", "is not in"],
  [["shop"], "nothing", "is not in"],
  [["shop", "other"], "the secret", "conflicting accounts"],
  [["other"], "the secret", "AMQP_NATS_ACCOUNTS"],
] as const)("a login that is reported in %j and receives %s", async ([reported, received, refusal]) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const login = {
    requestMany: async () => reported.map((account) => ({ json: () => ({ data: { account } }) })),
    subscribe: vi.fn(),
    flush: async () => undefined,
  };
  const publish = (_: string, secret: string): void => {
    const text = received === "the secret" ? secret : received;
    if (received !== "nothing") login.subscribe.mock.lastCall?.[1].callback(null, { string: () => text });
  };
  const accounts = new Map([["shop", { account: { connection: { publish }, open: async () => ({ close() {} }) } }]]);
  const pair = { publishing: login, delivering: login, close: vi.fn() };
  const authenticator = new NatsAuthenticator(accounts as never, async () => pair as never, {} as never);
  const answer = authenticator.authenticate({ mechanism: "PLAIN", user: "ada", password: "secret", peer: "" });
  await vi.advanceTimersByTimeAsync(2_000);
  expect(await answer).toMatchObject(refusal ? { refused: expect.stringContaining(refusal) } : { vhosts: ["shop"] });
  expect(pair.close).toHaveBeenCalledTimes(refusal ? 1 : 0);
  await authenticator.close();
});

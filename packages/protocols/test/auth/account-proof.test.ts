// A NATS login enters an account only if NATS names exactly that one, and the login receives a secret published there.

import { fake } from "@amqp/harness/fake.ts";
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
    requestMany: async () =>
      reported.map((account) => ({ json: () => ({ data: { account, account_name: undefined } }) })),
    subscribe: vi.fn(),
    flush: async () => undefined,
    info: undefined,
  };
  const publish = (_: string, secret: unknown): void => {
    const text = received === "the secret" ? secret : received;
    if (received !== "nothing") login.subscribe.mock.lastCall?.[1].callback(null, { string: () => text });
  };
  const accounts: ConstructorParameters<typeof NatsAuthenticator>[0] = new Map([
    [
      "shop",
      fake({
        account: {
          connection: { publish, info: undefined },
          open: async () => ({ async close() {}, virtualHost: {} }),
        },
      }),
    ],
  ]);
  const pair = { publishing: login, delivering: login, close: vi.fn() };
  const authenticator = new NatsAuthenticator(accounts, async () => fake(pair), fake({}));
  const answer = authenticator.authenticate({ mechanism: "PLAIN", user: "ada", password: "secret", peer: "" });
  await vi.advanceTimersByTimeAsync(2_000);
  expect(await answer).toMatchObject(refusal ? { refused: expect.stringContaining(refusal) } : { vhosts: ["shop"] });
  expect(pair.close).toHaveBeenCalledTimes(refusal ? 1 : 0);
  await authenticator.close();
});

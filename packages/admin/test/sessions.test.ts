// A cached HTTP session admits nobody whom a new login would refuse, and a foreign page cannot connect.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it, onTestFinished, vi } from "vitest";
import { Sessions } from "../src/http/management/sessions.ts";
import { isAllowedOrigin } from "../src/http/origin.ts";

const RECORD = { name: "guest", tags: ["administrator"], scopes: undefined };

it.for([
  ["nothing has changed", {}, "guest"],
  ["it comes from another machine", { isLocal: false }, "Login failed"],
  ["it has another password", { login: "guest:wrong" }, "Login failed"],
  ["it names another user", { login: "other:secret" }, "Login failed"],
  ["the user was deleted", { record: undefined }, "Login failed"],
  ["the user has lost a tag", { record: { ...RECORD, tags: [] } }, "Login failed"],
  ["the token has expired", { expiresAt: 1 }, "the login has expired: get a new token"],
] as const)("a second request when %s", async ([, change, expected]) => {
  const state = {
    user: "guest",
    login: "guest:secret",
    isLocal: true,
    record: RECORD,
    leave: vi.fn(),
    expiresAt: undefined,
  };
  const logIn = vi.fn().mockResolvedValueOnce(state).mockResolvedValue({ refused: "no" });
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const sessions = new Sessions(fake({ logIn, users: { find: async () => state.record, cached: () => RECORD } }));
  const request = () =>
    sessions.run(
      `Basic ${btoa(state.login)}`,
      { peer: "proxy:1", isLocal: state.isLocal, allowsStale: false },
      async ({ user }) => user,
    );
  expect(await request()).toBe("guest");
  Object.assign(state, change);
  expect(await request().catch(({ message }) => message)).toBe(expected);
});

it.for([
  ["http://localhost:1", "localhost:1", true],
  ["http://localhost:2", "localhost:1", false],
  ["http://rebound.test", "rebound.test", false],
  ["https://app.test", "localhost:1", true],
  ["https://app.test.other.test", "localhost:1", false],
  ["null", "localhost:1", false],
] as const)("a page of %s may open a plain WebSocket to %s: %s", ([origin, host, isAllowed]) => {
  expect(isAllowedOrigin(origin, ["https://app.test"], host, /* encrypted */ false)).toBe(isAllowed);
});

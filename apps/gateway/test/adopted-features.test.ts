// Decides whether a start without Service Bus settings serves the stored entities.

import { fake } from "@amqp/harness/fake.ts";
import { Requests } from "@amqp/jetstream/internal";
import { afterEach, expect, it, vi } from "vitest";
import { withStoredFeatures } from "../src/boot/features.ts";

afterEach(() => void vi.restoreAllMocks());

it.for([
  ["open", "no logins", "served"],
  ["open", "stored users", "served to logins"],
  ["protected", "no logins", "declined"],
  ["protected", "ignored users", "declined"],
  ["protected", "stored users", "served to logins"],
  ["off", "stored users", "left out"],
] as const)("entities that were %s, with %s, are %s", async ([serviceBus, logins, outcome]) => {
  const metadata = { "amqp-features": JSON.stringify({ serviceBus }) };
  const user = { subject: "$KV.amqp.u.ann", seq: 1, time: "2026-01-01T00:00:00Z", data: btoa("{}") };
  vi.spyOn(Requests.prototype, "read").mockResolvedValue({ config: { metadata }, state: { last_seq: 0 } });
  vi.spyOn(Requests.prototype, "readMessage").mockResolvedValue(logins === "no logins" ? undefined : user);
  const config = {
    auth: { kind: "none" as const },
    bucket: "amqp",
    nats: { domain: undefined },
    natsTimeout: 1_000,
    ignoresStoredUsers: logins === "ignored users",
    serviceBus: undefined,
    storedServiceBus: undefined,
    profile: undefined,
    natsHeaders: undefined,
    webSocket: undefined,
    refusesAnonymousGuest: undefined,
  };
  const connection = { info: {} };
  const warn = vi.fn();

  const adopted = await withStoredFeatures(fake(config), fake(connection), fake({ warn }));

  const served = expect.objectContaining({ adminPort: "none", refusesEntityKeys: outcome === "served to logins" });
  expect(adopted?.serviceBus).toEqual(outcome.startsWith("served") ? served : undefined);
  expect(warn.mock.calls).toEqual(outcome === "declined" ? [[expect.stringContaining("AMQP_SERVICEBUS_KEYS")]] : []);
});

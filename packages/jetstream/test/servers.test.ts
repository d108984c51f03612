import { fake } from "@amqp/harness/fake.ts";
import { expect, it, vi } from "vitest";
import { checkServer } from "../src/api/servers.ts";

it.for([
  ["2.12.9", 1],
  ["2.14.0", 1],
  ["2.15.1", 0],
  ["2.16.0", 0],
] as const)("nats-server %s gets %i warnings about compaction at boot", async ([version, count]) => {
  const warn = vi.fn();
  const connection = { info: { version, headers: true, max_payload: 1_048_576 } };
  await checkServer(fake(connection), fake({ account: async () => ({}) }), fake({ warn }));
  expect(warn.mock.calls.filter(([, text]) => /cannot compact.*2\.15\.4/.test(text))).toHaveLength(count);
});

it.for([
  ["2.14.5", [/session lock/, /cannot compact/, /bring back/, /if you purge/]],
  ["2.14.11", [/session lock/, /cannot compact/, /if you purge/]],
  ["2.15.1", [/bring back completed Service Bus messages/, /if you purge/]],
  ["2.15.4", []],
] as const)("names the risks of nats-server %s at boot", async ([version, risks]) => {
  const warn = vi.fn();
  const connection = { info: { version, headers: true, max_payload: 1_048_576 } };
  await checkServer(fake(connection), fake({ account: async () => ({}) }), fake({ warn }));
  const warnings: readonly string[] = warn.mock.calls.map(([, text]) => text);
  expect(warnings).toHaveLength(Math.min(risks.length, 1));
  expect(warnings.flatMap((text) => text.split(". It "))).toEqual(risks.map((risk) => expect.stringMatching(risk)));
});

it("refuses a server that can strand queues or scheduled messages", async () => {
  const checking = checkServer(fake({ info: { version: "2.12.8" } }), fake({}), fake({}));
  await expect(checking).rejects.toThrow("2.12.9 is the minimum");
});

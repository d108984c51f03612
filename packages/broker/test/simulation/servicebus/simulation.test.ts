import { expect, it } from "vitest";
import { simulate } from "../launch.ts";
import { PLANTED_IN_SERVICE_BUS } from "./planted.ts";

const TIMEOUT = { timeout: 300_000 };
const LAWS: Record<string, string> = {
  "outage-idle": "an entity in use is not deleted",
  "due-unlimited": "storage stays within its limit",
  "adoption-unstored": "a lock ",
  "crash-forgotten": "a lock ",
  "growth-unmeasured": "storage (stays within its limit|that gateways have filled refuses no settlement)",
  "credit-trusted": "(a stop waits for the whole job|a lock )",
  "deleted-unawaited": "a stop waits for the whole job",
  "address-ignored": "a stop waits for the whole job",
  "stop-unlocks": "a lock ",
  "last-stop-unlocks": "a lock ",
  "refusal-locked": "a refusal ends its lock",
  "token-unvoided": "a refusal ends its lock",
  "token-unshared": "a refusal ends its lock",
  "refusal-unsettled": "a waiting receiver gets every message",
  "retries-unpaced": "a receiver waits only for accepted work",
  "room-unpaid": "storage that gateways have filled refuses no settlement",
  "details-uncut": "storage that gateways have filled refuses no settlement",
};

it("Service Bus keeps every law with 20 seeds", TIMEOUT, async () => {
  expect(await simulate("1", "20", "--servicebus")).toBe("0 of 20 runs failed\n");
});

it("a gateway without a lease does not end a lock that another one adopts after an outage", TIMEOUT, async () => {
  expect(await simulate("23527", "1", "--servicebus")).toBe("0 of 1 runs failed\n");
});

it.for([
  ["10201911", "a lock that one gateway is still adopting is not lost to a settlement at another"],
  ["100215", "a token that a restart of NATS has voided is not adopted beside a gateway that is still reconnecting"],
  ["100220", "a transaction settles a lock that its gateway has adopted anew"],
  ["300174", "a token from before the last gateway's stop does not take the next holder's lock after a crash"],
  ["500091", "a stop waits for a deferred message that is being received"],
  ["700920", "a stop waits for a job that begins while it waits for other clients"],
  ["1000708", "a failed adoption does not hide the record that the next holder has written"],
  ["180", "a refusal is not answered before the other gateways can know that its token is void"],
])("seed %s: %s", TIMEOUT, async ([seed = ""]) => {
  expect(await simulate(seed, "1", "--servicebus")).toBe("0 of 1 runs failed\n");
});

it("each scenario ends well", TIMEOUT, async () => {
  expect(await simulate("1", "2", "--servicebus", "--scenario", ".")).toMatch(/^0 of \d+ runs failed/);
});

it.for(Object.keys(PLANTED_IN_SERVICE_BUS))("its scenario finds the planted fault %s", TIMEOUT, async (name) => {
  const output = await simulate("1", "100", "--servicebus", "--scenario", `^${name}:`, "--plant", name);
  expect(output).toMatch(new RegExp(`^seed \\d+, "${name}:.*": ${LAWS[name]}`));
});

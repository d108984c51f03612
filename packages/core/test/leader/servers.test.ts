/** When a server counts as ended, by a clock and answers of the test's own. */
import type { ServerRun } from "@amqp/topology";
import * as fc from "fast-check";
import { beforeEach, describe, expect, test } from "vitest";
import { SERVER_SILENCE_TIMEOUT_MS, Servers } from "../../src/leader/servers.ts";

let now: number;
/** Who answers, and as which run. */
let running: Map<string, string>;
let servers: Servers;

const first: ServerRun = { name: "n1", id: "A" };

beforeEach(() => {
  now = 0;
  running = new Map([
    ["n1", "A"],
    ["n2", "B"],
  ]);
  servers = new Servers(
    (heard) => {
      for (const [name, id] of running) heard({ name, id });
    },
    () => now,
  );
});

/** Asks every second for so long, milliseconds. */
function pass(time: number): void {
  for (const end = now + time; now < end; now += 1_000) servers.ask();
}

describe("a server's run", () => {
  test("has ended at the first answer of the next one", () => {
    pass(3_000);
    expect(servers.hasEnded(first)).toBe(false);
    running.set("n1", "A2");
    pass(1_000);
    expect(servers.hasEnded(first)).toBe(true);
    expect(servers.hasEnded({ name: "n1", id: "A2" })).toBe(false);
  });

  test("has ended when it was silent for long, while others answer", () => {
    pass(3_000);
    running.delete("n1");
    pass(SERVER_SILENCE_TIMEOUT_MS);
    expect(servers.hasEnded(first)).toBe(false);
    pass(2_000);
    expect(servers.hasEnded(first)).toBe(true);
    expect(servers.hasEnded({ name: "n2", id: "B" })).toBe(false);
  });

  test("has not ended where nobody answers", () => {
    pass(3_000);
    running.clear();
    pass(60_000);
    expect(servers.hasEnded(first)).toBe(false);
  });

  test("is not judged by what was known before a pause", () => {
    pass(1_000);
    running.set("n1", "A2");
    now += 60_000;
    expect(servers.hasEnded({ name: "n1", id: "A2" })).toBe(true);
    running.delete("n1");
    pass(1_000);
    expect(servers.hasEnded({ name: "n1", id: "A2" })).toBe(false);
  });

  test("is asked for where it was not heard of lately, and is none where the server does not answer", async () => {
    expect(await servers.run("n1")).toEqual(first);
    now += 2_000;
    running.set("n1", "A2");
    expect(await servers.run("n1")).toEqual({ name: "n1", id: "A2" });
    running.delete("n1");
    now += 2_000;
    const silent = servers.run("n1");
    now += 1_000;
    servers.ask();
    expect(await silent).toBeUndefined();
  });

  test("that answers at least every few seconds never ends, whoever else comes and goes", async () => {
    await fc.assert(
      fc.property(fc.array(fc.record({ heard: fc.boolean(), other: fc.boolean() }), { maxLength: 60 }), (seconds) => {
        now = 0;
        let silent = 0;
        const asked = new Servers(
          (heard) => {
            if (silent === 0) heard(first);
            if (running.has("n2")) heard({ name: "n2", id: "B" });
          },
          () => now,
        );
        asked.ask();
        for (const { heard, other } of seconds) {
          silent = heard || silent === 4 ? 0 : silent + 1;
          if (other) running.set("n2", "B");
          else running.delete("n2");
          now += 1_000;
          asked.ask();
          expect(asked.hasEnded(first)).toBe(false);
        }
      }),
    );
  });
});

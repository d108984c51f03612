// Commands run in the order in which they came, however long each takes.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CommandQueue } from "../../../src/amqp091/channel/command-queue.ts";

const QUIET = { waiting: () => undefined };

describe("CommandQueue", () => {
  it("law: each command runs once, in order, and none while an earlier one waits", async () => {
    const kinds = fc.array(fc.constantFrom("at once", "later"), { maxLength: 60 });
    await fc.assert(
      fc.property(kinds, async (commands) => {
        const ran: number[] = [];
        let pending = 0;
        let waiting = 0;
        const queue = new CommandQueue<number>(
          (command) => {
            expect(pending).toBe(0);
            ran.push(command);
            if (commands[command] === "at once") return undefined;
            pending++;
            return new Promise<void>((resolve) =>
              setImmediate(() => {
                pending--;
                resolve();
              }),
            );
          },
          () => false,
          { waiting: (count) => (waiting += count) },
        );
        for (let i = 0; i < commands.length; i++) queue.push(i, 1);
        while (ran.length < commands.length || pending > 0) await new Promise((resolve) => setImmediate(resolve));
        expect(ran).toEqual(commands.map((_, i) => i));
        expect(waiting).toBe(0);
        expect(queue.length).toBe(0);
      }),
      { numRuns: 50 },
    );
  });

  it("runs a command without a promise in the tick in which it arrives", () => {
    const ran: string[] = [];
    const queue = new CommandQueue<string>(
      (c) => void ran.push(c) as undefined,
      () => false,
      QUIET,
    );
    queue.push("a", 0);
    expect(ran).toEqual(["a"]);
  });

  it("starts no command while it is paused, and continues afterwards", () => {
    let paused = true;
    const ran: string[] = [];
    const queue = new CommandQueue<string>(
      (c) => void ran.push(c) as undefined,
      () => paused,
      QUIET,
    );
    queue.push("a", 0);
    queue.push("b", 0);
    expect(ran).toEqual([]);
    paused = false;
    queue.resume();
    expect(ran).toEqual(["a", "b"]);
  });

  it("gives the running command its fitting neighbours, and no others", async () => {
    const ran: string[] = [];
    const queue: CommandQueue<string> = new CommandQueue<string>(
      async (command) => {
        await undefined;
        const binds = (next: string): next is string => next.startsWith("bind");
        ran.push([command, ...(binds(command) ? queue.takeNext(binds) : [])].join("+"));
      },
      () => false,
      QUIET,
    );
    for (const command of ["bind1", "bind2", "bind3", "get", "bind4"]) queue.push(command, 0);
    await new Promise((resolve) => setImmediate(resolve));
    expect(ran).toEqual(["bind1+bind2+bind3", "get", "bind4"]);
  });

  it("runs nothing after it was stopped, and no longer counts dropped commands as waiting", async () => {
    let waiting = 0;
    let octets = 0;
    const ran: number[] = [];
    const queue = new CommandQueue<number>(
      async (command) => {
        ran.push(command);
        await new Promise((resolve) => setImmediate(resolve));
      },
      () => false,
      {
        waiting: (count, size) => {
          waiting += count;
          octets += size;
        },
      },
    );
    for (let i = 0; i < 5; i++) queue.push(i, 10);
    expect([waiting, octets]).toEqual([4, 40]);
    queue.stop();
    queue.push(6, 10);
    expect([waiting, octets]).toEqual([0, 0]);
    await new Promise((resolve) => setTimeout(resolve, 5));
    expect(ran).toEqual([0]);
  });
});

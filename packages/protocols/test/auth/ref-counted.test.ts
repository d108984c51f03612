import { afterEach, expect, test, vi } from "vitest";
import { RefCounted, type Resource } from "../../src/auth/ref-counted.ts";

const later = (milliseconds: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, milliseconds));

class Fake implements Resource {
  holdsTransient = false;
  closed = 0;
  async close(): Promise<void> {
    this.closed++;
    await later(20);
  }
}

let made: Fake[] = [];
afterEach(() => {
  made = [];
  vi.useRealTimers();
});

const pass = (milliseconds: number): Promise<unknown> => vi.advanceTimersByTimeAsync(milliseconds);

const open = async (): Promise<Fake> => {
  const fake = new Fake();
  made.push(fake);
  await later(5);
  return fake;
};

test("who comes together shares one; another key has its own", async () => {
  const all = new RefCounted<Fake>(30);
  const [first, second, other] = await Promise.all([all.use("a", open), all.use("a", open), all.use("b", open)]);
  expect(first.resource).toBe(second.resource);
  expect(other.resource).not.toBe(first.resource);
  expect(made).toHaveLength(2);
  await all.close();
  expect(made.map(({ closed }) => closed)).toEqual([1, 1]);
});

test("it is closed a while after the last has left, and not if somebody comes back", async () => {
  vi.useFakeTimers();
  const all = new RefCounted<Fake>(60);
  const [first, second] = await Promise.all([all.use("a", open), all.use("a", open), pass(5)]);
  first.leave();
  await pass(100);
  expect(made[0]?.closed).toBe(0);
  second.leave();
  await pass(20);
  const back = await all.use("a", open);
  expect(back.resource).toBe(first.resource);
  await pass(100);
  expect(made[0]?.closed).toBe(0);
  back.leave();
  await pass(59);
  expect(made[0]?.closed).toBe(0);
  await pass(21);
  expect(made[0]?.closed).toBe(1);
  expect(all.size).toBe(0);
});

test("whoever comes while it closes gets a new one, after the old one is closed", async () => {
  const all = new RefCounted<Fake>(1);
  const first = await all.use("a", open);
  first.leave();
  await expect.poll(() => made[0]?.closed, { interval: 1 }).toBe(1);
  expect((await all.use("a", open)).resource).not.toBe(first.resource);
  expect(made).toHaveLength(2);
  await all.close();
});

test("it stays while something is there that its end would take", async () => {
  const all = new RefCounted<Fake>(10);
  const { resource, leave } = await all.use("a", open);
  resource.holdsTransient = true;
  leave();
  await later(60);
  expect(resource.closed).toBe(0);
  resource.holdsTransient = false;
  await expect.poll(() => resource.closed).toBe(1);
  await all.close();
});

test("what is dropped is not entered again, and closed when those who are in have left", async () => {
  const all = new RefCounted<Fake>(1);
  const first = await all.use("a", open);
  all.drop("a");
  const second = await all.use("a", open);
  expect(second.resource).not.toBe(first.resource);
  first.leave();
  await expect.poll(() => first.resource.closed).toBe(1);
  expect(second.resource.closed).toBe(0);
  await all.close();
  expect(second.resource.closed).toBe(1);
});

test("where it cannot be opened who comes is refused, and the next one tries again", async () => {
  let tries = 0;
  const all = new RefCounted<Fake>(10);
  const shaky = async (): Promise<Fake> => {
    if (tries++ === 0) throw new Error("JetStream is unavailable");
    return open();
  };
  await expect(all.use("a", shaky)).rejects.toThrow("JetStream is unavailable");
  expect((await all.use("a", shaky)).resource).toBeDefined();
  expect(all.size).toBe(1);
  await all.close();
});

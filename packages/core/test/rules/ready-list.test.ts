import { randomOf } from "@amqp/harness/random.ts";
import { expect, it } from "vitest";
import { ReadyList } from "../../src/queue/state/ready-list.ts";

let reads = 0;

class Counted {
  readonly bodyBytes = 1;
  readonly #sequence: number;

  constructor(sequence: number) {
    this.#sequence = sequence;
  }

  get sequence(): number {
    reads++;
    return this.#sequence;
  }
}

it.for([1, 2, 3, 4, 5])("keeps its order through random additions and removals: seed %i", (seed) => {
  const random = randomOf(seed, "ready");
  const list = new ReadyList<Counted>();
  const model = new Set<number>();
  for (let step = 0; step < 1_000; step++) {
    const sequence = random.integer(1, 3 * seed ** 2);
    if (model.delete(sequence)) list.remove(new Counted(sequence));
    else {
      model.add(sequence);
      list.add(new Counted(sequence));
    }
    if (random.chance(0.8)) continue;
    const listed = Array.from({ length: list.length }, (_, index) => list.at(index)?.sequence);
    expect([listed, list.bytes]).toEqual([[...model].sort((a, b) => a - b), model.size]);
  }
});

it("requeues a prefetch without visiting the backlog behind it", () => {
  const list = new ReadyList<Counted>();
  for (let sequence = 1; sequence <= 50_000; sequence++) list.add(new Counted(sequence));
  for (let count = 0; count < 500; count++) list.removeAt(0);
  reads = 0;
  for (let sequence = 1; sequence <= 500; sequence++) list.add(new Counted(sequence));
  expect(list.at(500)?.sequence).toBe(501);
  expect(reads).toBeLessThan(10_000);
});

// The backlogs that main.ts builds beside healthy queues.

export interface Shape {
  /** The binding keys of the queues that have no consumer, by their names. */
  readonly deep: Readonly<Record<string, string>>;
  /** The binding key of a queue that is consumed all the time. */
  readonly live?: string;
  /** Its consumer never acknowledges the first message. */
  readonly holdsFirst?: boolean;
  keyOf(index: number): string;
}

const CREATED = "order.*.created";
const FAILED = "order.*.failed";
const MANY = 100;

/** Distinct, and in no order. */
const idOf = (index: number): string => (Math.imul(index, 0x9e3779b1) >>> 0).toString(36);

export const SHAPES: Readonly<Record<string, Shape>> = {
  plain: { deep: { deep: CREATED }, keyOf: () => "order.eu.created" },
  keys: { deep: { deep: CREATED }, keyOf: (index) => `order.${idOf(index)}.created` },
  devices: { deep: { deep: CREATED }, keyOf: (index) => `order.${idOf(index % 5_000)}.created` },
  many: {
    deep: Object.fromEntries(Array.from({ length: MANY }, (_, index) => [`deep${index}`, `order.r${index}.created`])),
    keyOf: (index) => `order.r${index % MANY}.created`,
  },
  sparse: {
    deep: { deep: FAILED },
    live: CREATED,
    keyOf: (index) => `order.${idOf(index)}.${index % 1_000 === 0 ? "failed" : "created"}`,
  },
  flowing: { deep: { deep: FAILED }, live: CREATED, keyOf: (index) => `order.${idOf(index)}.created` },
  held: { deep: { deep: CREATED }, live: CREATED, holdsFirst: true, keyOf: () => "order.eu.created" },
};

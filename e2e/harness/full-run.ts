// `.ci/run` aims at 25 minutes on two cores, so it runs a sample of the most expensive tests. AMQP_FULL=1 runs all of them, as
// `npm run test:all` and the nightly job do.

export const isFullRun: boolean = process.env.AMQP_FULL === "1";

/** The variants of an expensive test: all in a full run, and otherwise the first `count`. */
export function sample<T>(variants: readonly T[], count: number): readonly T[] {
  return isFullRun ? variants : variants.slice(0, count);
}

/** Whether `.ci/long` runs the tests. It repeats the gate's files, some of them with more rounds or further rows. */
export const isLongRun: boolean = process.env.AMQP_LONG === "1";

/** Rows of a table that only the long run has. The gate keeps at least one row of each kind of loss. */
export const inLongRun = <const Rows extends readonly unknown[]>(...rows: Rows): Rows | [] => (isLongRun ? rows : []);

/** The seed of the property tests and of drawn cases. It is fixed in the gate, and new each day in the long run. */
export const SEED: number = Number(process.env.AMQP_PROPERTY_SEED ?? 1326);

/** Whether `.ci/long` runs the tests. It repeats the gate's files, some of them with more rounds or further rows. */
export const isLongRun: boolean = process.env.AMQP_LONG === "1";

/** The seed of the property tests and of drawn cases. It is fixed in the gate, and new each day in the long run. */
export const SEED: number = Number(process.env.AMQP_PROPERTY_SEED ?? 1326);

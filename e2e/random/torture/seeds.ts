// The seeds that CI runs. setup.test.ts checks that they cover the dimensions, so a new value may need another seed.
// They are grouped by test file, because files run in parallel.

export const CI_SEEDS = {
  processFaults: [2753, 273],
  powerCuts: [1180, 166],
  damagedFiles: [7852, 60, 1497, 471],
} as const;

/** Run on four servers with three copies, with partitions. */
export const PARTITION_SEED = 7;
export const PARTITION_SETUP = "spareServers=1";
/** Run on three servers, with partitions, for a tenant with a stream of its own. */
export const OWN_STREAM_SEED = 53;
export const SERVICE_BUS_PARTITION_SEED = 7;

export const SERVICE_BUS_CI_SEEDS = [2, 88, 155, 1971] as const;

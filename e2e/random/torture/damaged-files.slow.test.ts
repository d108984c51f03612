// Torture runs with truncated, zeroed or older files beside the process faults.
import { CI_SEEDS } from "./seeds.ts";
import { testSeeds } from "./suite.ts";

testSeeds(CI_SEEDS.damagedFiles, 12);

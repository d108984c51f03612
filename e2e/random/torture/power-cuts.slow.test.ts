// Torture runs with a power cut beside the process faults.
import { CI_SEEDS } from "./seeds.ts";
import { testSeeds } from "./suite.ts";

testSeeds(CI_SEEDS.powerCuts, 12);

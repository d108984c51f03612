// Torture runs in which gateways and nats-server are killed, suspended and restarted.
import { CI_SEEDS } from "./seeds.ts";
import { testSeeds } from "./suite.ts";

testSeeds(CI_SEEDS.processFaults, 30);

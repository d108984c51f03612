// More histories than bindings.test.ts has. AMQP_MODEL_SEEDS=100 runs that many, AMQP_MODEL_SEED=7 only that one.
import { describe, it } from "vitest";
import { ownTarget, target } from "../../harness/gateways/target.ts";
import { untilStreamEmpty } from "../../harness/nats/client.ts";
import { expectNoDifference } from "./seeds.ts";

ownTarget();

const [only, count] = [process.env.AMQP_MODEL_SEED, Number(process.env.AMQP_MODEL_SEEDS ?? 2)];
const SEEDS = only === undefined ? Array.from({ length: count }, (_, seed) => seed + 2) : [Number(only)];

describe("a broker against the model of AMQP", () => {
  it.concurrent.each(SEEDS)("seed %i", expectNoDifference);

  it("has nothing left on NATS once every queue was read to its end", async () => {
    const { natsUrl } = target();
    if (natsUrl !== undefined) await untilStreamEmpty(natsUrl);
  });
});

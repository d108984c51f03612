// Bindings are intervals: whatever is bound, unbound, published, taken, given back, deleted and declared again, a queue
// holds exactly what AMQP says. The same histories run on RabbitMQ where AMQP_REFERENCE_URL names one. This is the
// first of the histories; bindings.long.test.ts has more.
import { describe, expect, it } from "vitest";
import { ownTarget, target } from "../../harness/gateways/target.ts";
import { untilStreamEmpty } from "../../harness/nats/client.ts";
import { history, type Operation, shrink } from "./operations.ts";
import { expectNoDifference } from "./seeds.ts";

// At the end the whole stream is looked at.
ownTarget();

describe("a broker against the model of AMQP", () => {
  it("seed 1", () => expectNoDifference(1));

  it("has nothing left on NATS once every queue was read to its end", async () => {
    const { natsUrl } = target();
    if (natsUrl !== undefined) await untilStreamEmpty(natsUrl);
  });

  it("reports a history that fails as a short one", async () => {
    const operations = await history(1, 200);
    const fails = async (part: readonly Operation[]): Promise<boolean> =>
      part.some(({ do: what }) => what === "purge") && part.some(({ do: what }) => what === "recover");
    expect(await fails(operations)).toBe(true);
    expect(await shrink(operations, fails, 1_000)).toHaveLength(2);
  });
});

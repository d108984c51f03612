// What a client is told on the link of its transactions, where that is not the outcome of a request.
import { encodeMessage, toDescribed } from "@amqp/codec10";
import { Engine, type Event, type Sender } from "@amqp/engine10";
import { expect, it } from "vitest";
import { Coordinator } from "../../src/amqp10/transactions/coordinator.ts";
import { IN_DOUBT } from "../../src/amqp10/transactions/transactions.ts";

it("a commit that JetStream does not answer has no outcome: the link ends", async () => {
  const server = new Engine({ containerId: "server", server: { mechanisms: [], saslOptional: true } });
  const client = new Engine({ containerId: "client" });
  let finishing: Promise<unknown> = Promise.resolve();
  const transactor = {
    transactions: {
      declare: () => new Uint8Array(1),
      discharge: async (): Promise<typeof IN_DOUBT> => IN_DOUBT,
      fail: () => undefined,
      abandon: () => undefined,
    },
    idle: () => Promise.resolve(),
    finish: (work: Promise<unknown>) => {
      finishing = work;
    },
    broke: (error: unknown) => {
      throw error;
    },
  } as const;
  const serve = (event: Event): void => {
    if (event.type === "open") server.open();
    else if (event.type === "attach" && event.link.role) new Coordinator(event.link, transactor).start();
    else if (event.type === "delivery") (event.link.context as Coordinator).delivery(event);
  };
  const seen: Event[] = [];
  const run = (): void => {
    for (let isBusy = true; isBusy; ) {
      const pieces = client.takeOutput();
      for (const piece of pieces) server.feed(piece);
      for (let event = server.next(); event !== undefined; event = server.next()) serve(event);
      const answers = server.takeOutput();
      for (const piece of answers) client.feed(piece);
      for (let event = client.next(); event !== undefined; event = client.next()) seen.push(event);
      isBusy = pieces.length + answers.length > 0;
    }
  };
  client.open();
  const link: Sender = client.begin().sender("transactions", { target: { type: "coordinator" } });
  run();
  const value = toDescribed({ type: "discharge", txnId: new Uint8Array(1), fail: false });
  link.send(Buffer.from("1"), [encodeMessage({ body: { type: "amqp-value", value } })]);
  run();
  await finishing;
  run();
  expect(seen.filter(({ type }) => type === "outcome")).toEqual([]);
  const error = { condition: "amqp:internal-error", description: expect.stringMatching(/may have been committed/) };
  expect(seen.at(-1)).toMatchObject({ type: "detach", by: "peer", error });
});

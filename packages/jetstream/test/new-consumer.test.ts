// A cluster confirms a new consumer before every server knows its subjects. A tap has the same effect on one server.
import { startNats } from "@amqp/harness/nats/server.ts";
import { NatsTap } from "@amqp/harness/nats/tap.ts";
import { PATIENCE } from "@amqp/harness/patience.ts";
import { connect } from "@nats-io/transport-node";
import { expect, it, onTestFinished } from "vitest";
import { Code, clientRequests, StreamRequests } from "../src/index.ts";

/** A stream with one message, whose first pulls reach a subject without a subscriber. */
async function streamThatMisses(pulls: number): Promise<StreamRequests> {
  const server = await startNats();
  onTestFinished(() => server.stop());
  const tap = await NatsTap.start(server.port);
  let missed = 0;
  tap.intercept = ({ subject, command }, send) => {
    if (!subject.includes(".MSG.NEXT.") || ++missed > pulls) return false;
    send(command.replace(subject, "nobody"));
    return true;
  };
  const connection = await connect({ servers: tap.url });
  onTestFinished(() => connection.close());
  const requests = clientRequests(connection, { timeout: PATIENCE });
  const stream = new StreamRequests(requests, "LISTED");
  await stream.create({ subjects: ["listed"] });
  await requests.publish("listed", Buffer.from("x"));
  return stream;
}

it("lists messages although the first pull finds no consumer", async () => {
  const { consumers } = await streamThatMisses(1);
  expect(await consumers.list(["listed"], 0, 10)).toMatchObject([{ subject: "listed", sequence: 1 }]);
});

it("gives up a listing whose consumer never answers", async () => {
  const { consumers } = await streamThatMisses(Number.POSITIVE_INFINITY);
  await expect(consumers.list(["listed"], 0, 10)).rejects.toMatchObject({ code: Code.noResponders });
});

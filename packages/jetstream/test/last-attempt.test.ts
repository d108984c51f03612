// A read is repeated until its deadline, which can leave the last attempt less time than a round trip takes.
import { setTimeout as sleep } from "node:timers/promises";
import { fake } from "@amqp/harness/fake.ts";
import { type NatsConnection, NoRespondersError, RequestError, TimeoutError } from "@nats-io/nats-core";
import { expect, it } from "vitest";
import { clientRequests } from "../src/api/client-requests.ts";

const nobodyAnswers = (): Promise<string> =>
  Promise.reject(new RequestError("no responders", { cause: new NoRespondersError("$JS.API.INFO") }));
const noLeader = async (): Promise<string> => '{"error":{"code":503,"err_code":10008,"description":"no leader"}}';

/** Reads from a server that gives this answer once, and is then silent. */
function read(answer: () => Promise<string>, timeout: number): Promise<unknown> {
  const answers = [answer];
  return clientRequests(fake<NatsConnection>({ isClosed: () => false, info: undefined }), {
    timeout,
    send: (_subject, _payload, options) =>
      answers.shift()?.() ?? sleep(options.timeout).then(() => Promise.reject(new TimeoutError())),
  }).account();
}

it.concurrent.for([
  ["nobody answers", nobodyAnswers],
  ["no leader", noLeader],
] as const)("the answer '%s' stands if the last attempt has too little time", async ([text, answer]) => {
  await expect(read(answer, 1_000)).rejects.toThrow(text);
});

it.concurrent("silence during a whole attempt is reported as such", async () => {
  await expect(read(nobodyAnswers, 3_000)).rejects.toMatchObject({ timeout: true });
});

// Reads single messages as a gateway behind a leaf node does: through the real client's direct gets, which a mirror may
// answer.

import type { WholeMessage } from "../../../../core/src/ports/jetstream.ts";
import { requestWithinPayload } from "../../../../jetstream/src/api/leaf.ts";
import type { RequestConnection } from "../../../../jetstream/src/connection/connection.ts";
import { random } from "../time.ts";
import { type Link, NATS_TIMEOUT_MS } from "./link.ts";
import type { Nats, Server } from "./server.ts";

/** Searches a copy of the stream; by default, the leader's. */
export type Find = (copy?: Pick<Server, "copy">) => WholeMessage | undefined;

export function readsBehindLeaf(nats: Nats, { delivering }: Link) {
  // A request carries the index of its search, and an answer the sequence of its message.
  const searches: Find[] = [];
  const answered = new Map<number, WholeMessage>();
  const search = (query: string, copy?: Pick<Server, "copy">) => {
    const message = searches[Number(query)]?.(copy);
    if (message !== undefined) answered.set(message.sequence, message);
    return message;
  };
  const answerDirectly = (query: string) => {
    const isMirror = nats.mirror !== undefined && random.chance(nats.mirrorShare);
    const message = search(query, isMirror ? { copy: nats.mirror } : nats.anyServer());
    const lines =
      message === undefined
        ? ["NATS/1.0 404 Message Not Found"]
        : [
            "NATS/1.0",
            `Nats-Stream: ${isMirror ? "COPY" : "AMQP"}`,
            `Nats-Subject: ${message.subject}`,
            `Nats-Sequence: ${message.sequence}`,
            `Nats-Time-Stamp: ${message.time}`,
          ];
    const headers = { code: message === undefined ? 404 : 0 };
    return { _rdata: Buffer.from(`${lines.join("\r\n")}\r\n\r\n`), data: new Uint8Array(), headers };
  };
  const answerAsLeader = (query: string) => {
    if (query === "") return { config: { allow_direct: true, num_replicas: nats.servers.length } };
    const message = search(query);
    return message === undefined ? { error: { err_code: 10037 } } : { message: { seq: message.sequence } };
  };
  const connection = {
    client: { info: {}, request: (_: string, query: string) => delivering.read(() => answerDirectly(query)) },
    request: (_: string, query: string) => delivering.read(() => JSON.stringify(answerAsLeader(query))),
    // Cast: a partial model; the simulation runs outside vitest, which checks fakes.
  } as unknown as RequestConnection;

  return async (find: Find) => {
    const query = `${searches.push(find) - 1}`;
    const options = { timeout: NATS_TIMEOUT_MS };
    const reply = await requestWithinPayload(connection, "$JS.API.STREAM.MSG.GET.AMQP", query, options);
    return answered.get(JSON.parse(reply).message?.seq);
  };
}

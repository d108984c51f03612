/**
 * The fifth data directory of a release: an outlet, an inlet, shovels for calls in both directions, and a pattern mute.
 */
import { ok } from "node:assert/strict";
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import amqp from "amqplib";
import { Http } from "../harness/gateways/http.ts";

export const NATS_ENV = { AMQP_PROFILE: "rabbitmq", AMQP_MANAGEMENT_PORT: "0" };

export const PATTERN_MUTE = { type: "queue-pattern", name: "^device[.]", kind: "consumers-missing" } as const;

const CALLS = {
  double: { "src-protocol": "nats", "src-subject": "calc.double", "dest-uri": "amqp://", "dest-queue": "rpc" },
  add: { "src-uri": "amqp://", "src-queue": "to-math", "dest-protocol": "nats", "dest-subject": "math.add" },
};

export interface Running {
  readonly port: number;
  readonly managementPort: number;
  readonly nats: readonly string[];
  /** Runs a command of the release against this gateway. */
  command(...args: string[]): Promise<unknown>;
}

/** Leaves the message 1 in the outlet `audit` and the full queue `narrow`, while 2 waits in the inlet `jobs-in`. */
export async function writeNatsEnds({ port, managementPort, nats, command }: Running): Promise<void> {
  const client = await amqp.connect(`amqp://127.0.0.1:${port}`);
  const channel = await client.createConfirmChannel();
  await channel.assertExchange("jobs", "fanout");
  await channel.assertQueue("narrow", { arguments: { "x-max-length": 1, "x-overflow": "reject-publish" } });
  await channel.bindQueue("narrow", "jobs", "");
  await command("outlet", "set", "audit", "--exchange", "jobs");
  await command("inlet", "set", "jobs-in", "--exchange", "jobs");
  for (const [name, value] of Object.entries(CALLS)) await command("shovel", "set", name, JSON.stringify(value));

  channel.publish("jobs", "", Buffer.from("1"));
  await channel.waitForConfirms();
  await client.close();
  const publisher = await connect({ servers: [...nats] });
  await jetstream(publisher).publish("amqp.jobs-in", "2");
  await publisher.close();

  const { type, name, kind } = PATTERN_MUTE;
  const http = new Http(`http://127.0.0.1:${managementPort}`);
  ok((await http.ask("PUT", `mutes/%2F/${type}/${encodeURIComponent(name)}/${kind}`, {})).status < 300);
}

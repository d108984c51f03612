/** The rules for a shovel of events that depend on the streams of the gateway's NATS account. */
import type { BrokerManagement, ManagedBroker } from "@amqp/broker/managed";
import type { Management } from "@amqp/protocols";
import type { Parameter } from "@amqp/topology";
import { toShellWord } from "../../util/shell.ts";
import { checkEventSubject } from "../calls/subjects.ts";
import { refuseChange, whyQueueAllowsNoPause } from "../pause.ts";
import { InvalidShovel } from "../uri.ts";
import { carriesEvents, type EventDefinition, parseEvents } from "./definition.ts";

type Broker = Pick<ManagedBroker, "storage">;

/** These streams hold other tenants' messages and the users' password hashes. @throws InvalidShovel */
export async function refuseOwnStream(broker: Broker, { stream, subject }: EventDefinition): Promise<void> {
  // The gateway's streams have only subjects that need src-stream.
  if (stream === undefined || checkEventSubject(subject, { hasStream: false }) === undefined) return;
  if ((await broker.storage("/")).some(({ name }) => name === stream.name))
    throw new InvalidShovel(`the stream ${stream.name} belongs to the gateway: read its exchanges with src-exchange`);
}

/**
 * Describes a shovel that passes an exchange's events to a stream, which loses them whenever it has no leader or no
 * room. Undefined for any other shovel, for one that accepts this, and if NATS does not list the streams.
 */
export async function describeLossyStream(root: Management, name: string, value: unknown): Promise<string | undefined> {
  if (!carriesEvents(value)) return undefined;
  const { natsEnd, subject, amqp, acceptsLoss } = parseEvents(value);
  if (natsEnd !== "dest" || amqp.exchange === undefined || acceptsLoss) return undefined;
  const [stream] = await root.inspector.nats.streamsOn(subject).catch(() => []);
  if (stream === undefined) return undefined;
  const { vhost = "/" } = amqp.uris[0] ?? {};
  const words = [
    name.replace(/[^\w-]/g, "-").slice(0, 64),
    "--exchange",
    amqp.exchange,
    ...(vhost === "/" ? [] : ["--vhost", vhost]),
  ];
  const outlet = `amqp-gateway outlet set ${words.map(toShellWord).join(" ")} --for-stream`;
  return `the stream ${stream} stores ${subject}, and would lose events while it is full or has no leader: run ${outlet} instead, or accept that with "ack-mode":"no-ack"`;
}

/** Checks a shovel that an operator saves, which an import does not. @throws InvalidShovel */
export async function checkStreams(
  broker: Broker & BrokerManagement,
  root: Management,
  { name, value, isPaused, isNew }: Parameter & { readonly isNew: boolean },
): Promise<void> {
  if (isPaused) refuseChange(await whyQueueAllowsNoPause(broker, value));
  if (carriesEvents(value)) await refuseOwnStream(broker, parseEvents(value));
  const loss = isNew ? await describeLossyStream(root, name, value) : undefined;
  if (loss !== undefined) throw new InvalidShovel(loss);
}

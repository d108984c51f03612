/** Pauses and resumes a shovel. A paused shovel takes no messages, so its source must be able to keep them. */
import type { BrokerManagement } from "@amqp/broker/managed";
import type { Parameter } from "@amqp/topology";
import { hasNatsEnd } from "./calls/definition.ts";
import { parseShovel, type ShovelEnd } from "./definition.ts";
import { carriesEvents, parseEvents } from "./events/definition.ts";
import { InvalidShovel } from "./uri.ts";

const LOSES_POSITION = "it reads a stream queue, and would not resume where it stopped";

/** Returns the record to store. @throws InvalidShovel */
export async function withPause(
  broker: BrokerManagement,
  shovel: Parameter,
  { isPaused }: { readonly isPaused: boolean },
): Promise<Parameter> {
  const { isPaused: _, ...resumed } = shovel;
  if (!isPaused) return resumed;
  const reason = whyNoPause(shovel.value) ?? (await whyQueueAllowsNoPause(broker, shovel.value));
  if (reason !== undefined) throw new InvalidShovel(`the shovel ${shovel.name} cannot pause, because ${reason}`);
  return { ...resumed, isPaused };
}

/** The paused shovels of all virtual hosts. */
export async function pausedShovels(
  broker: BrokerManagement,
): Promise<readonly { readonly vhost: string; readonly shovel: string }[]> {
  const root = await broker.manage("/");
  const parameters = root?.settings?.parameters ?? [];
  await root?.close();
  return parameters.filter(({ isPaused }) => isPaused).map(({ vhost, name }) => ({ vhost, shovel: name }));
}

/** Undefined if the definition allows a pause. */
export function whyNoPause(value: unknown): string | undefined {
  if (carriesEvents(value)) {
    const { natsEnd, stream } = parseEvents(value);
    return natsEnd === "src" && stream === undefined
      ? "nothing keeps the events of its subject: set src-stream"
      : undefined;
  }
  if (hasNatsEnd(value)) return "it carries calls, whose callers wait for their answers";
  const { source, consumerArguments } = parseShovel(value);
  if (source.queue === undefined && source.uris.some(({ host }) => host !== ""))
    return "its queue on the other broker is temporary: bind a queue there, and name it in src-queue";
  return "x-stream-offset" in consumerArguments ? LOSES_POSITION : undefined;
}

/** Refuses a change after which a paused shovel could not stay paused. @throws InvalidShovel */
export function refuseChange(reason: string | undefined): void {
  if (reason !== undefined)
    throw new InvalidShovel(`resume the shovel before this change: it could not stay paused, because ${reason}`);
}

export async function whyQueueAllowsNoPause(broker: BrokerManagement, value: unknown): Promise<string | undefined> {
  const source: ShovelEnd | undefined = carriesEvents(value) ? eventSource(value) : parseShovel(value).source;
  const local = source?.uris.find(({ host }) => host === "");
  if (source?.queue === undefined || local === undefined) return undefined;
  const management = await broker.manage(local.vhost);
  const queue = await management?.queue(source.queue).finally(() => management.close());
  if (queue?.autoDelete === true) return "its source is an auto-delete queue, which would end with its consumer";
  return queue?.type === "stream" ? LOSES_POSITION : undefined;
}

function eventSource(value: unknown): ShovelEnd | undefined {
  const { natsEnd, amqp } = parseEvents(value);
  return natsEnd === "dest" ? amqp : undefined;
}

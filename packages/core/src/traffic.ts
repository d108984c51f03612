/**
 * Counts a client's messages and its open channels, links and consumers, as plain integers that the front ends
 * increment.
 *
 * A message costs an addition or two; all other work is done on demand (`RunningBroker.statistics`).
 */
export class Traffic {
  /** Currently open: channels or sessions, links of AMQP 1.0, publishing channels or links, and consumers. */
  channels = 0;
  links = 0;
  publishers = 0;
  consumers = 0;
  /** Channels or sessions opened. This count and all below are totals since the start. */
  channelsOpened = 0;

  /** Messages that the client has published, those that it wants confirmed, and those that were confirmed. */
  received = 0;
  receivedConfirm = 0;
  confirmed = 0;
  /** Published messages that reached a queue or another client as a reply, were dropped, or were returned. */
  routed = 0;
  unroutableDropped = 0;
  unroutableReturned = 0;

  /** Messages that it has received: by consuming or getting, to be acknowledged or not. */
  deliveredConsumeManualAck = 0;
  deliveredConsumeAutoAck = 0;
  deliveredGetManualAck = 0;
  deliveredGetAutoAck = 0;
  /** Gets that found nothing. */
  getEmpty = 0;
  /** The number of received messages that were flagged as redelivered. */
  redelivered = 0;
  /** Messages that it has acknowledged, and neither rejected nor requeued. */
  acknowledged = 0;

  add(more: TrafficCounts): void {
    for (const name of Object.keys(this) as (keyof TrafficCounts)[]) this[name] += more[name];
  }

  /** The client has gone: resets the counts of its open channels, links, publishers and consumers. */
  close(): void {
    this.channels = 0;
    this.links = 0;
    this.publishers = 0;
    this.consumers = 0;
  }
}

/** A snapshot of the counts of a {@link Traffic}. */
export type TrafficCounts = Readonly<Omit<Traffic, "add" | "close">>;

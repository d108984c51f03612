// A queue or topic, as the destination of sends and of forwarding.

import type { Message } from "@amqp/codec10";
import type { EntityOptions } from "../descriptions/description.ts";
import type { ClaimRoom, NewMessage } from "../nats/batches.ts";
import { marked } from "../nats/marks.ts";
import type { Store } from "../nats/store.ts";
import { Duplicates } from "./duplicates.ts";

export interface Target {
  readonly name: string;
  readonly options: EntityOptions;
  /** Octets of the largest message that a client may send there. */
  readonly maxMessageSize: number;
  /** Undefined where a message may come twice. */
  readonly duplicates: { idOf(message: Message): NewMessage } | undefined;
  /** The subject prefix of scheduled messages. */
  readonly scheduled: string;
  /** Where JetStream publishes them when their time has come. */
  readonly due: string;
  /** The path of the entity through which a client sends, if any. */
  readonly via?: string;
  /** The message as it is stored: once for each queue that gets it. If it was forwarded here, it may be a duplicate. */
  copies(message: Message, route?: Route): readonly NewMessage[];
  /** Returns the reason if a client may not send this message. */
  refuses(message: Message): string | undefined;
}

/** What queues, their sessions and topics have in common as targets. */
export abstract class EntityTarget<Settings extends { readonly options: EntityOptions }> implements Target {
  /** The name that clients see. */
  readonly name: string;
  /** The options in them may be replaced at any time. */
  readonly settings: Settings;
  /** The subject prefix of the entity's messages and records. */
  readonly subject: string;
  readonly scheduled: string;
  /** Undefined without duplicate detection, as in every dead-letter queue. */
  readonly duplicates: Duplicates | undefined;
  protected readonly store: Store;

  /** @param token the entity's name in subjects and consumer names */
  constructor(
    name: string,
    token: string,
    settings: Settings,
    store: Store,
    kind: "entity" | "dead-letters" = "entity",
  ) {
    this.name = name;
    this.settings = settings;
    this.store = store;
    this.subject = `${store.root}.${token}`;
    this.scheduled = `${this.subject}.m.scheduled`;
    const detects = settings.options.duplicateWindow !== undefined && kind === "entity";
    this.duplicates = detects ? new Duplicates(`${this.subject}.d`, settings) : undefined;
  }

  get options(): Settings["options"] {
    return this.settings.options;
  }

  get maxMessageSize(): number {
    return Math.min(this.store.maxMessageSize, this.options.maxMessageSize);
  }

  get due(): string {
    return `${this.subject}.m.due`;
  }

  abstract copies(message: Message, route?: Route): readonly NewMessage[];

  refuses(_: Message): string | undefined {
    return undefined;
  }
}

/** A message's way from entity to entity. */
export interface Route {
  /** How often it was forwarded before. */
  readonly hops: number;
  readonly claimRoom: ClaimRoom;
  /** Called if a copy stays in a dead-letter queue because it may not be forwarded once more. */
  readonly onHopLimit?: () => void;
  /**
   * Takes the function that records a dropped copy. The copies may be planned several times, so it runs when the others
   * are stored.
   */
  readonly onDropped?: (record: () => void) => void;
}

/** The route of a message that ignores the sizes of its targets. */
export const UNLIMITED_ROUTE: Route = { hops: 0, claimRoom: () => true };

/** Makes the copies of one message. If it is forwarded, the store makes them anew when it finds a target full. */
export function routed(copy: (route: Route) => readonly NewMessage[]): readonly NewMessage[] {
  let isForwarded = false;
  const claimRoom = (): boolean => {
    isForwarded = true;
    return true;
  };
  const copies = withDrops(copy, claimRoom);
  if (!isForwarded) return copies;
  const tagged = (all: readonly NewMessage[]): readonly NewMessage[] => all.map((each) => ({ ...each, reroute }));
  const reroute = (claimRoom: ClaimRoom): readonly NewMessage[] => tagged(withDrops(copy, claimRoom));
  return tagged(copies);
}

/**
 * Makes the copies, the last of which records the dropped ones when it is stored. The sender records a message without
 * any copy.
 */
function withDrops(copy: (route: Route) => readonly NewMessage[], claimRoom: ClaimRoom): readonly NewMessage[] {
  const drops: (() => void)[] = [];
  const copies = copy({ hops: 0, claimRoom, onDropped: (record) => drops.push(record) });
  const last = copies.at(-1);
  if (drops.length === 0 || last === undefined) return copies;
  const onStored = (sequence: number): void => {
    for (const record of drops) record();
    last.onStored?.(sequence);
  };
  return copies.with(-1, { ...last, onStored });
}

/**
 * The copies to store for a message from outside, with the mark for duplicate detection and the caller's own `mark`.
 */
export function copiesOf(target: Target, message: Message, mark?: NewMessage): readonly NewMessage[] {
  // A message that is sent via another entity gets its mark on arrival, like a forwarded one.
  const id = target.via === undefined ? target.duplicates?.idOf(message) : undefined;
  return routed((route) => marked(marked(target.copies(message, route), id), mark));
}

/**
 * A tenant is a virtual host other than `/`. This file gives it its own part of the stream and of the bucket.
 *
 * It prefixes subjects, consumer names and keys. This is the whole tenant boundary: `@` occurs in no word of an
 * exchange or a queue (HIP §2), so neither the clients of `/` nor other tenants can name what is inside.
 */

import type { LeaseCheck, ServerRun } from "@amqp/topology";
import { checkWord, type Fault, isWord, type Named, ROOT, toWord, WORD_OCTETS } from "@amqp/translator";
import { serves } from "../ports/behaviours.ts";
import type {
  ConsumerSpec,
  ConsumerState,
  CreatedConsumer,
  JetStream,
  Publication,
  PublishOutcome,
  PublishSink,
  PublishWatcher,
  Pull,
  PullSink,
  Routed,
  Settlement,
  SideStreams,
  StoredMessage,
  StreamCursor,
  StreamState,
  WholeMessage,
} from "../ports/jetstream.ts";
import type { MessageFormat, Properties } from "../ports/message.ts";
import type { Profile } from "../ports/profile.ts";

/** A valid organisation name: one token of a subject, of a consumer name and of a bucket key. */
const ORG = /^[A-Za-z0-9_-]{1,63}$/;

/** The prefixes that belong to one tenant. */
export interface TenantScope {
  readonly org: string;
  /** The prefix of its subjects: `amqp.@<org>`. */
  readonly root: string;
  /** The prefix of its consumer names: `<org>@`. */
  readonly consumerPrefix: string;
  /** The prefix of its bucket keys: `o.<org>.`. */
  readonly keyPrefix: string;
}

/** Any short string of AMQP is short enough, even if each of its bytes is escaped. */
export function checkEscapedName(what: Named, name: string): Fault | undefined {
  return checkWord(what, name, Buffer.byteLength(name) <= WORD_OCTETS ? 3 * WORD_OCTETS : WORD_OCTETS);
}

/** The tenant of an organisation; undefined if the name is invalid. The RabbitMQ profile escapes names. */
export function toTenantScope(name: unknown, profile: Profile = "hip"): TenantScope | undefined {
  if (typeof name !== "string") return undefined;
  const isValid = !serves(profile, "escaped-names") ? ORG.test(name) : checkEscapedName("queue", name) === undefined;
  if (!isValid) return undefined;
  const org = toWord("queue", name);
  return { org, root: `${ROOT}.@${org}`, consumerPrefix: `${org}@`, keyPrefix: `o.${org}.` };
}

/**
 * The first token of the subjects of a tenant with its own stream: nothing can be cut out of the shared stream's
 * subjects.
 */
export const OWN_STREAM_ROOT = "amqp-v";

/** A tenant that has a stream of its own, where consumer names need no prefix. */
export function withOwnStream(namespace: TenantScope): TenantScope {
  return { ...namespace, root: `${OWN_STREAM_ROOT}.${namespace.org}`, consumerPrefix: "" };
}

/** A tenant's part of the subjects on which its gateways call each other. */
export function rpcScope({ org }: Pick<TenantScope, "org">): string {
  return `@${org}.`;
}

/** The consumers that are queues of this virtual host: one without a tenant ignores those of tenants. */
export async function ownConsumers(
  jetstream: JetStream,
  offline?: readonly string[],
): Promise<readonly ConsumerState[]> {
  return (await jetstream.queueConsumers(offline)).filter(({ queue }) => isWord("queue", queue));
}

/** JetStream as a tenant sees it. Filters and subjects already have the tenant's root. */
export class TenantJetStream implements JetStream {
  readonly #jetstream: JetStream;
  readonly #prefix: string;

  constructor(jetstream: JetStream, { consumerPrefix }: TenantScope) {
    this.#jetstream = jetstream;
    this.#prefix = consumerPrefix;
  }

  get maxPayload(): number {
    return this.#jetstream.maxPayload;
  }

  get isFull(): boolean {
    return this.#jetstream.isFull;
  }

  get hasCapacity(): boolean {
    return this.#jetstream.hasCapacity;
  }

  get catchingUp(): Promise<void> | undefined {
    return this.#jetstream.catchingUp;
  }

  get deadLetterRoom(): Promise<void> | undefined {
    return this.#jetstream.deadLetterRoom;
  }

  get isConnected(): boolean {
    return this.#jetstream.isConnected;
  }

  get sideStreams(): SideStreams {
    return this.#jetstream.sideStreams;
  }

  get isClustered(): boolean {
    return this.#jetstream.isClustered;
  }

  get outageTimeoutMs(): number {
    return this.#jetstream.outageTimeoutMs;
  }

  get allowsMemoryConsumers(): boolean {
    return this.#jetstream.allowsMemoryConsumers;
  }

  record(subject: string, payload: Uint8Array, isSynced: boolean): Promise<PublishOutcome> {
    return this.#jetstream.record(subject, payload, isSynced);
  }

  lastOn(subject: string): Promise<WholeMessage | undefined> {
    return this.#jetstream.lastOn(subject);
  }

  encodedSize(propertiesLength: number): number {
    return this.#jetstream.encodedSize(propertiesLength);
  }

  publish(
    subject: string,
    properties: Properties,
    body: readonly Uint8Array[],
    sink: PublishSink,
    tag: number,
    format?: MessageFormat,
    routed?: Routed,
  ): void {
    this.#jetstream.publish(subject, properties, body, sink, tag, format, routed);
  }

  publishAll(messages: readonly Publication[]): Promise<PublishOutcome | "late" | "too-many"> {
    return this.#jetstream.publishAll(messages);
  }

  openPull(queue: string, sink: PullSink): Pull {
    return this.#jetstream.openPull(this.#prefix + queue, sink);
  }

  forgetQueue(queue: string): void {
    this.#jetstream.forgetQueue(this.#prefix + queue);
  }

  openCursor(
    filters: readonly string[],
    above: number,
    isReplaced?: boolean,
    withBodies?: boolean,
  ): Promise<StreamCursor> {
    return this.#jetstream.openCursor(filters, above, isReplaced, withBodies);
  }

  watch(filters: readonly string[], watcher: PublishWatcher): { close(): void } {
    return this.#jetstream.watch(filters, watcher);
  }

  settle(token: string, how: Settlement): void {
    this.#jetstream.settle(token, how);
  }

  nakOrphan(queue: string, sequence: number, deliverySequence: number): void {
    this.#jetstream.nakOrphan(this.#prefix + queue, sequence, deliverySequence);
  }

  ackOrphan(queue: string, sequence: number, deliverySequence: number): void {
    this.#jetstream.ackOrphan(this.#prefix + queue, sequence, deliverySequence);
  }

  settled(queue: string): Promise<boolean> {
    return this.#jetstream.settled(this.#prefix + queue);
  }

  streamState(age?: number): Promise<StreamState> {
    return this.#jetstream.streamState(age);
  }

  now(): number {
    return this.#jetstream.now();
  }

  get confirmedUpTo(): number | undefined {
    return this.#jetstream.confirmedUpTo;
  }

  lastSequence(): Promise<number> {
    return this.#jetstream.lastSequence();
  }

  createConsumer(spec: ConsumerSpec, leaseCheck?: LeaseCheck): Promise<CreatedConsumer> {
    return this.#jetstream.createConsumer(this.#outer(spec), leaseCheck);
  }

  updateConsumer(spec: ConsumerSpec, leaseCheck?: LeaseCheck): Promise<boolean> {
    return this.#jetstream.updateConsumer(this.#outer(spec), leaseCheck);
  }

  mayOpenPull(): Promise<boolean> {
    return this.#jetstream.mayOpenPull();
  }

  isUnserved(queue: string): Promise<boolean> {
    return this.#jetstream.isUnserved(this.#prefix + queue);
  }

  async consumerNames(): Promise<readonly string[]> {
    const prefix = this.#prefix;
    return (await this.#jetstream.consumerNames()).flatMap((name) =>
      name.startsWith(prefix) ? name.slice(prefix.length) : [],
    );
  }

  list(filters: readonly string[], above: number, count: number): Promise<readonly StoredMessage[]> {
    return this.#jetstream.list(filters, above, count);
  }

  deleteConsumer(queue: string, leaseCheck?: LeaseCheck, isOffline?: boolean): Promise<boolean> {
    return this.#jetstream.deleteConsumer(this.#prefix + queue, leaseCheck, isOffline);
  }

  async consumerState(queue: string, isInMemory?: boolean): Promise<ConsumerState | undefined> {
    const state = await this.#jetstream.consumerState(this.#prefix + queue, isInMemory);
    return state === undefined ? undefined : { ...state, queue };
  }

  async queueConsumers(offline?: readonly string[]): Promise<readonly ConsumerState[]> {
    const prefix = this.#prefix;
    const all = await this.#jetstream.queueConsumers(offline?.map((queue) => prefix + queue));
    const own = all.filter(({ queue }) => queue.startsWith(prefix));
    return own.map((state) => ({ ...state, queue: state.queue.slice(prefix.length) }));
  }

  foreignConsumers(isQueue: (consumer: string) => boolean, isFresh: boolean): Promise<readonly ConsumerState[]> {
    return this.#jetstream.foreignConsumers(isQueue, isFresh);
  }

  streamsOn(subject: string): Promise<readonly string[]> {
    return this.#jetstream.streamsOn(subject);
  }

  get domain(): string | undefined {
    return this.#jetstream.domain;
  }

  locate(name: string): { readonly stream: string; readonly consumer: string } {
    return this.#jetstream.locate(this.#prefix + name);
  }

  count(filters: readonly string[], above: number | Date): Promise<number> {
    return this.#jetstream.count(filters, above);
  }

  readMessage(sequence: number): Promise<WholeMessage | undefined> {
    return this.#jetstream.readMessage(sequence);
  }

  messageAbove(filter: string, above: number): Promise<WholeMessage | undefined> {
    return this.#jetstream.messageAbove(filter, above);
  }

  nextAbove(filter: string, above: number): Promise<number | undefined> {
    return this.#jetstream.nextAbove(filter, above);
  }

  subjectsOn(filter: string): Promise<readonly string[]> {
    return this.#jetstream.subjectsOn(filter);
  }

  askServers(heard: (server: ServerRun) => void): void {
    this.#jetstream.askServers(heard);
  }

  #outer(spec: ConsumerSpec): ConsumerSpec {
    return { ...spec, queue: this.#prefix + spec.queue };
  }
}

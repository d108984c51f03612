/**
 * The guards of a message stream of any kind while this gateway uses it: the room rules (../publish/space.ts), the provisioning
 * rules (../provision/guard.ts), the rollback check (rollback.ts) and a health check. No other code creates these for such a
 * stream.
 */
import type { StreamSnapshot, StreamSpec } from "@amqp/topology";
import type { NatsConnection } from "@nats-io/nats-core";
import type { StreamState } from "../../core/ports/jetstream.ts";
import { type AlarmLabels, AlarmWatch } from "../../util/alarms.ts";
import { Code, hasCode } from "../api/api.ts";
import { StreamGuard } from "../provision/guard.ts";
import { StreamSpace, type StreamSpaceOptions } from "../publish/space.ts";
import type { RollbackGuard } from "./rollback.ts";
import { readStreamState } from "./stream.ts";

const HEALTH_INTERVAL_MS = 10_000;

export interface GuardedStreamOptions extends StreamSpaceOptions {
  /** Receives the stream's advisories. */
  readonly connection: NatsConnection;
  /** Undefined only if nobody would open the broker again after a rollback. */
  readonly rollback: RollbackGuard | undefined;
  /** A visitor changes nothing. */
  readonly visits?: boolean | undefined;
}

export class GuardedStream {
  readonly space: StreamSpace;
  readonly rollback: RollbackGuard | undefined;
  readonly #options: GuardedStreamOptions;
  readonly #health: AlarmWatch;
  #settings: StreamGuard | undefined;

  constructor(options: GuardedStreamOptions) {
    this.#options = options;
    this.rollback = options.rollback;
    this.space = new StreamSpace(options);
    this.#health = new AlarmWatch("stream-unavailable", options.log, () => this.#checkHealth(), HEALTH_INTERVAL_MS);
  }

  /** See {@link StreamGuard.refusesPublishes}. */
  get refusesPublishes(): boolean {
    return this.#settings?.refusesPublishes === true;
  }

  /** See {@link StreamGuard.mayDrop}. */
  get mayDrop(): boolean {
    return this.#settings?.mayDrop === true;
  }

  /** Starts to apply the provisioning rules to the stream, which exists. */
  enforce(spec: StreamSpec, present: StreamSnapshot): void {
    this.space.settings = present.config;
    if (!this.space.isClosed) this.#settings = new StreamGuard(spec, present, this.#options);
  }

  /** An advisory may have been missed. */
  reconnected(): void {
    void this.#settings?.check();
  }

  /** Reads the stream's state, and checks it against what this gateway has seen. */
  async state(): Promise<StreamState> {
    const known = this.rollback?.highest ?? 0;
    const state = await readStreamState(this.#options.requests, this.#options.stream);
    if (this.rollback?.isReplaced(state.created) !== true) await this.rollback?.sawEnd(state.lastSequence, known);
    return state;
  }

  close(): void {
    this.space.close();
    this.#settings?.close();
    this.#health.close();
  }

  /** A read is repeated until the NATS timeout. The users of a stream that was deleted report that themselves. */
  async #checkHealth(): Promise<readonly AlarmLabels[]> {
    return await this.state().then(
      () => [],
      (error: unknown) => (hasCode(error, Code.streamNotFound) ? [] : [{ stream: this.#options.stream }]),
    );
  }
}

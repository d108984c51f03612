/** Finds the troubles of which another broker tells nothing: its own silence, and the deletion of an exchange. */
import type { Channel } from "amqplib";

export const NOT_FOUND = 404;
/** The limits count checks and not seconds, so that a stall of this process is no silence of the broker. */
const CHECKS_PER_QUESTION = 3;
const MAX_UNANSWERED_CHECKS = 4;

interface Watched {
  readonly exchange: string;
  /** Whether to ask at each check. */
  readonly isUrgent: boolean;
  /** Fails with the code 404 while the exchange is missing. */
  ask(channel: Channel): Promise<unknown>;
}

export class RemoteWatch {
  readonly #main: Channel;
  readonly #openChannel: () => Promise<Channel>;
  #watched: Watched | undefined;
  /** A missing exchange closes the channel, which must not be the one that holds the messages. */
  #side: Channel | undefined;
  #missing: string | undefined;
  #checks = 0;
  /** Undefined unless a question is open. */
  #unansweredChecks: number | undefined;

  constructor(main: Channel, openChannel: () => Promise<Channel>) {
    this.#main = main;
    this.#openChannel = openChannel;
  }

  get trouble(): string | undefined {
    return (this.#unansweredChecks ?? 0) >= MAX_UNANSWERED_CHECKS ? "the other broker does not answer" : this.#missing;
  }

  follow(watched: Watched): void {
    this.#watched = watched;
  }

  /** The broker has sent something, behind which its answer may wait. */
  heard(): void {
    this.#unansweredChecks &&= 0;
  }

  check(): void {
    if (this.#unansweredChecks !== undefined) this.#unansweredChecks++;
    else if (++this.#checks % CHECKS_PER_QUESTION === 0 || this.#watched?.isUrgent || this.#missing) void this.#ask();
  }

  async #ask(): Promise<void> {
    const watched = this.#watched;
    this.#unansweredChecks = 0;
    try {
      // Every login may cancel an unknown consumer, which changes nothing.
      if (watched === undefined) await this.#main.cancel("amq.ctag-none");
      else {
        this.#side ??= await this.#openChannel();
        await watched.ask(this.#side);
      }
      this.#missing = undefined;
    } catch (error) {
      const isMissing = (error as { code?: unknown }).code === NOT_FOUND;
      this.#missing = isMissing ? `the other broker has no exchange '${watched?.exchange}': declare it` : undefined;
      // The login may have the right to publish without the right to ask.
      if (!isMissing && !watched?.isUrgent) this.#watched = undefined;
      this.#side = undefined;
    } finally {
      this.#unansweredChecks = undefined;
    }
  }
}

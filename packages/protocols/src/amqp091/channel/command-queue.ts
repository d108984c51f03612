/**
 * The command queue of a channel, and the limits on waiting commands across a connection. Commands stay in order while
 * an earlier one waits for JetStream, and run synchronously otherwise. Other channels have their own queues and
 * continue.
 */

import { type Refusal, refuse } from "@amqp/core/ports";
import { Count } from "@amqp/util";
import type { ReadPauses } from "../../server/flow-control.ts";
import type { Limits } from "../../server/limits.ts";

/** The content of a command. */
export interface Content {
  readonly properties: Uint8Array;
  readonly body: readonly Uint8Array[];
  /** The running number of the command on its channel. */
  readonly arrival: number;
}

/** The result of a command: undefined or a refusal. A promise if JetStream is asked; the next command waits for it. */
export type Outcome = Refusal | undefined | Promise<Refusal | undefined>;

/** Notified when a command starts (1) or stops (-1) waiting, with its size in bytes. */
export interface WaitingListener {
  waiting(commands: number, octets: number): void;
}

interface Waiting<C> {
  readonly command: C;
  readonly octets: number;
}

export class CommandQueue<C> {
  readonly #run: (command: C) => Promise<void> | undefined;
  readonly #isPaused: () => boolean;
  readonly #listener: WaitingListener;
  #waiting: Waiting<C>[] = [];
  #first = 0;
  #pending: boolean = false;
  #running: boolean = false;
  #stopped: boolean = false;
  /** Called when all commands are done, which then are the last ones. */
  #finished: (() => void) | undefined;

  /**
   * @param run runs one command; the promise it may return never rejects, and the next command waits for it.
   * @param isPaused while it is true no command begins; call {@link CommandQueue.resume} afterwards.
   */
  constructor(run: (command: C) => Promise<void> | undefined, isPaused: () => boolean, listener: WaitingListener) {
    this.#run = run;
    this.#isPaused = isPaused;
    this.#listener = listener;
  }

  /** The number of waiting commands. */
  get length(): number {
    return this.#waiting.length - this.#first;
  }

  /** A command has begun and waits for JetStream. */
  get pending(): boolean {
    return this.#pending;
  }

  /** Runs or queues a command. `octets` is the memory that it holds while it waits. */
  push(command: C, octets: number): void {
    if (this.#stopped) return;
    if (!this.#pending && !this.#running && this.length === 0 && this.#mayBegin()) {
      this.#begin(command);
      if (this.length > 0) this.resume();
      return;
    }
    this.#waiting.push({ command, octets });
    this.#listener.waiting(1, octets);
  }

  /** Runs the waiting commands after a pause. */
  resume(): void {
    if (this.#running) return;
    while (!this.#pending && !this.#stopped && this.length > 0 && this.#mayBegin()) this.#begin(this.#shift());
    if (!this.#pending) this.#finished?.();
  }

  #mayBegin(): boolean {
    return this.#finished !== undefined || !this.#isPaused();
  }

  /**
   * Removes the commands directly behind the running one while they match `fits`, so that they can run in one step with
   * it.
   */
  takeNext<D extends C>(fits: (command: C) => command is D): D[] {
    const taken: D[] = [];
    for (let next = this.#waiting[this.#first]; next !== undefined; next = this.#waiting[this.#first]) {
      const { command } = next;
      if (!fits(command)) break;
      this.#shift();
      taken.push(command);
    }
    return taken;
  }

  /**
   * No more commands will arrive: runs the waiting ones, even during a pause. Resolves when all are done; undefined if
   * none is left.
   */
  finish(): Promise<void> | undefined {
    const finished = new Promise<void>((resolve) => {
      this.#finished = resolve;
    });
    this.resume();
    return this.#pending ? finished : undefined;
  }

  /** Stops the queue. Returns the waiting commands, which never run. */
  stop(): C[] {
    this.#stopped = true;
    this.#finished?.();
    const dropped: C[] = [];
    while (this.length > 0) dropped.push(this.#shift());
    return dropped;
  }

  #begin(command: C): void {
    this.#running = true;
    const promise = this.#run(command);
    this.#running = false;
    if (promise === undefined) return;
    this.#pending = true;
    void promise.then(() => {
      this.#pending = false;
      this.resume();
    });
  }

  #shift(): C {
    const { command, octets } = this.#waiting[this.#first++] as Waiting<C>;
    if (this.#first === this.#waiting.length || this.#first > 1024) {
      this.#waiting = this.#waiting.slice(this.#first);
      this.#first = 0;
    }
    this.#listener.waiting(-1, -octets);
    return command;
  }
}

/**
 * Limits a connection's unprocessed input across all channels. The socket is paused while too many commands wait, and
 * incomplete bodies are limited by their announced size, before they arrive.
 */
export class InboundLimits implements WaitingListener {
  readonly #pauses: ReadPauses;
  readonly #limits: Limits;
  readonly #commands: Count;
  readonly #octets: Count;
  readonly #assembling: Count;

  constructor(pauses: ReadPauses, limits: Limits, failed?: (error: Error) => void) {
    this.#pauses = pauses;
    this.#limits = limits;
    this.#commands = new Count("waiting commands", failed);
    this.#octets = new Count("waiting command bytes", failed);
    this.#assembling = new Count("incomplete message bytes", failed);
  }

  waiting(commands: number, octets: number): void {
    this.#commands.add(commands);
    this.#octets.add(octets);
    const { waitingCommands, waitingOctets } = this.#limits;
    if (this.#commands.value > waitingCommands || this.#octets.value > waitingOctets) this.#pauses.pause("commands");
    else if (this.#commands.value <= waitingCommands / 2 && this.#octets.value <= waitingOctets / 2)
      this.#pauses.resume("commands");
  }

  /** Counts an announced body. Returns a refusal if the incomplete bodies exceed the limit. */
  announced(octets: number): Refusal | undefined {
    this.#assembling.add(octets);
    const { assembling } = this.#limits;
    return this.#assembling.value <= assembling
      ? undefined
      : refuse("too-much-assembling", { present: `${assembling}` });
  }

  /** That body is complete, or given up. */
  assembled(octets: number): void {
    this.#assembling.add(-octets);
  }
}

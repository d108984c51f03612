/**
 * Releases the schedules that NATS has given up.
 *
 * nats-server tries once to store the copy of a due schedule. If that fails, as in a full account, the schedule waits
 * for the next restart or election (`markInflight` in its scheduler.go). The gateway then stores the copy itself, in a
 * conditional write that also deletes the schedule, so that several gateways may try.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { StreamInfo } from "../api/answers.ts";
import { Code, hasCode, isConflict } from "../api/errors.ts";
import type { RequestConnection } from "../connection/connection.ts";
import type { Log } from "../log.ts";
import { isAnswerOf } from "../publish/own-answer.ts";
import { NO_PUB_ACK, parsePubAck } from "../publish/pub-ack.ts";
import { TaskStatus } from "../util/background.ts";
import { isLiteralSubject } from "../util/wildcards.ts";
import { ROLLUP_HEADER, rollupIn, warnOfRollup } from "./rollups.ts";
import type { StreamRequests } from "./stream-requests.ts";

const SWEEP_INTERVAL_MS = 5_000;
/** The pause after a long sweep, as a multiple of its duration. */
const SWEEP_PAUSE_FACTOR = 10;
/** A search that takes longer has waited for NATS, as during an election. That is no load, and justifies no pause. */
const MAX_SEARCH_MS_PER_SCHEDULE = 0.05;
/** NATS looks for due schedules four times a second. */
const GRACE_MS = 1_000;
const PAGE_SCHEDULES = 1_000;
const CONCURRENT_RELEASES = 8;
const RELEASE_TIMEOUT_MS = 5_000;

/** A scheduled message. */
export interface Schedule {
  readonly sequence: number;
  readonly subject: string;
  /** The subject of its copy. */
  readonly target: string;
  /** Milliseconds since the epoch. */
  readonly dueAt: number;
}

/** A range of sequences with schedules. It is read again only when the first of them is due. */
interface Page {
  readonly above: number;
  readonly upTo: number;
  readonly count: number;
  readonly dueAt: number;
}

/** The options of {@link OverdueSchedules}. */
export interface OverdueSchedulesOptions {
  readonly stream: StreamRequests;
  /** Matches the subjects of the schedules. */
  readonly filter: string;
  readonly publishing: RequestConnection;
  readonly log: Log;
}

/** Sweeps a stream's schedules until it is closed. */
export class OverdueSchedules {
  readonly #options: OverdueSchedulesOptions;
  readonly #closed: AbortController = new AbortController();
  #pages: readonly Page[] = [];
  #created = "";
  #checkedFirst = 0;
  #overdue: readonly Schedule[] = [];

  constructor(options: OverdueSchedulesOptions) {
    this.#options = options;
    void this.#run();
  }

  /** The schedules whose time had passed at the last sweep, and that are not released. */
  get overdue(): readonly Schedule[] {
    return this.#overdue;
  }

  close(): void {
    this.#closed.abort();
  }

  async #run(): Promise<void> {
    const { stream, log } = this.#options;
    const { signal } = this.#closed;
    const failure = `overdue messages of stream ${stream.name} were not released`;
    const status = new TaskStatus({ name: "overdue-schedules", failure, log });
    let pauseMs = SWEEP_INTERVAL_MS;
    for (;;) {
      await sleep(pauseMs, undefined, { signal, ref: false }).catch(() => undefined);
      if (signal.aborted) return;
      try {
        const searchMs = await this.#sweep();
        pauseMs = Math.max(SWEEP_INTERVAL_MS, searchMs * SWEEP_PAUSE_FACTOR);
        status.succeeded();
      } catch (error) {
        if (!signal.aborted && !hasCode(error, Code.streamNotFound)) status.failed(error);
      }
    }
  }

  /** Resolves to the time in milliseconds that the search took, without the wait for NATS to be available. */
  async #sweep(): Promise<number> {
    const { stream, log } = this.#options;
    const info = await stream.info();
    await this.#checkFirst(info);
    const start = performance.now();
    const earlier = this.#overdue;
    const { overdue, listed } = await this.#findOverdue(info);
    this.#overdue = overdue;
    const searchMs = Math.min(performance.now() - start, listed * MAX_SEARCH_MS_PER_SCHEDULE, SWEEP_INTERVAL_MS);
    const remaining = new Set(this.#overdue.map(({ subject }) => subject));
    // While NATS works through a backlog, it has loaded the copies already, and would store them a second time.
    if (earlier.length === 0 || !earlier.every(({ subject }) => remaining.has(subject))) return searchMs;
    for (let at = 0; at < earlier.length && !this.#closed.signal.aborted; at += CONCURRENT_RELEASES)
      await this.#release(earlier.slice(at, at + CONCURRENT_RELEASES));
    this.#overdue = [];
    log.warn(
      { stream: stream.name, messages: earlier.length },
      "NATS had not released due messages, so the gateway has released them",
    );
    return searchMs;
  }

  /** A rollup that has deleted all schedules and other messages is the stream's first message. */
  async #checkFirst({ state: { first_seq: seq, messages } }: StreamInfo): Promise<void> {
    if (messages === 0 || seq === this.#checkedFirst) return;
    const first = await this.#options.stream.get({ seq });
    this.#checkedFirst = seq;
    const scope = rollupIn(first?.head);
    if (first !== undefined && (scope === "all" || (scope === "sub" && !isLiteralSubject(first.subject))))
      warnOfRollup(this.#options.log, first);
  }

  async #findOverdue({
    created,
    ts = "",
    state,
  }: StreamInfo): Promise<{ overdue: readonly Schedule[]; listed: number }> {
    const isSameStream = created === this.#created && state.last_seq >= (this.#pages.at(-1)?.upTo ?? 0);
    const known = isSameStream ? this.#pages : [];
    const unread = { above: known.at(-1)?.upTo ?? 0, upTo: state.last_seq, count: 0, dueAt: 0 };
    const before = Date.parse(ts) - GRACE_MS;
    const pages: Page[] = [];
    const overdue: Schedule[] = [];
    let listed = 0;
    for (const page of [...known, unread]) {
      if (page.dueAt >= before) append(pages, page);
      else
        for await (const schedules of this.#read(page)) {
          listed += schedules.length;
          // A release purges the subject of its schedule.
          overdue.push(...schedules.filter(({ dueAt, subject }) => dueAt < before && isLiteralSubject(subject)));
          append(pages, toPage(schedules));
        }
    }
    this.#pages = pages;
    this.#created = created;
    return { overdue, listed };
  }

  /** A listing can come from a replica that lags, so the stream's leader says where the range ends. */
  async *#read({ above, upTo }: Page): AsyncGenerator<readonly Schedule[]> {
    const { stream, filter } = this.#options;
    let position = above;
    let missed = 0;
    while (position < upTo && !this.#closed.signal.aborted) {
      const next = await stream.nextAbove(filter, position);
      if (next === undefined || next > upTo) return;
      if (next === missed) throw new Error(`the schedule at sequence ${next} could not be listed`);
      const listed = await stream.consumers.list([filter], next - 1, PAGE_SCHEDULES);
      for (const { subject, sequence, headers } of listed) {
        // NATS adds the header to each schedule.
        const isSchedule = headers?.has("Nats-Schedule") === true && isLiteralSubject(subject);
        if (!isSchedule && headers?.has(ROLLUP_HEADER) === true) warnOfRollup(this.#options.log, { subject, sequence });
      }
      const schedules = listed
        .filter(({ sequence }) => sequence <= upTo)
        .map(({ sequence, subject, headers }) => ({
          sequence,
          subject,
          target: headers?.get("Nats-Schedule-Target") ?? "",
          // Whatever other NATS clients have stored there is never due.
          dueAt: Date.parse(/^@at (.+)/.exec(headers?.get("Nats-Schedule") ?? "")?.[1] ?? "") || Infinity,
        }));
      if (schedules.length === 0) missed = next;
      else yield schedules;
      position = schedules.at(-1)?.sequence ?? position;
    }
  }

  /** A copy is smaller than the schedule that it replaces, so it needs no admission. */
  async #release(schedules: readonly Schedule[]): Promise<void> {
    const { stream, publishing } = this.#options;
    const stored = await Promise.all(schedules.map(({ sequence }) => stream.get({ seq: sequence })));
    const releases = schedules.map(async (schedule, index) => {
      const message = stored[index];
      if (message === undefined) return;
      const answer = await publishing.request(schedule.target, message.payload, {
        headers: cancelling(schedule),
        timeout: RELEASE_TIMEOUT_MS,
        accepts: (each) => isAnswerOf(stream, each),
      });
      const { error } = parsePubAck(answer) ?? { error: NO_PUB_ACK };
      if (error !== undefined && !isConflict(error.code)) throw new Error(error.description);
    });
    await Promise.all(releases);
  }
}

/**
 * The headers of a message that deletes a schedule. NATS refuses the message if the schedule has fired or was
 * cancelled.
 */
export function cancelling({ subject, sequence }: Pick<Schedule, "subject" | "sequence">): Record<string, string> {
  return {
    "Nats-Scheduler": subject,
    "Nats-Schedule-Next": "purge",
    "Nats-Expected-Last-Subject-Sequence": String(sequence),
    "Nats-Expected-Last-Subject-Sequence-Subject": subject,
  };
}

function toPage(schedules: readonly Schedule[]): Page {
  return {
    above: (schedules[0]?.sequence ?? 1) - 1,
    upTo: schedules.at(-1)?.sequence ?? 0,
    count: schedules.length,
    dueAt: Math.min(...schedules.map(({ dueAt }) => dueAt)),
  };
}

/** Joins neighbours that fit into one listing. */
function append(pages: Page[], page: Page): void {
  const last = pages.at(-1);
  const count = page.count + (last?.count ?? 0);
  if (last === undefined || count > PAGE_SCHEDULES) pages.push(page);
  else pages[pages.length - 1] = { above: last.above, upTo: page.upTo, count, dueAt: Math.min(last.dueAt, page.dueAt) };
}

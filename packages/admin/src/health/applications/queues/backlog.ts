/** Applies the rules for waiting work to the readings of one queue or Service Bus entity. It does no I/O. */
import type { NamedClient } from "../../clients.ts";
import { nameOf, type Trouble, trouble } from "../../troubles.ts";
import type { Finding, Periods } from "../finding.ts";
import { Absence } from "./absence.ts";
import { Failures } from "./failures.ts";
import { Growth } from "./growth.ts";
import type { Reading, Symptom } from "./reading.ts";
import { Stalls } from "./stalls.ts";

const STUCK_RECEIVER_REMEDY =
  "restart that client or close its connection; its messages return when their locks expire. For long jobs, give this warning a longer period";

export class Backlog {
  /** The likeliest cause first. */
  findings: readonly Finding[] = [];
  readonly absence: Absence;
  readonly growth: Growth;
  readonly #failures: Failures;
  readonly #stalls: Stalls;
  readonly #labels: Trouble["labels"];
  #latest: Reading;
  #lastClients: readonly NamedClient[] = [];
  #isInterrupted: boolean = false;

  constructor(labels: Trouble["labels"], periods: Periods, first: Reading) {
    this.#labels = labels;
    this.#latest = first;
    this.absence = new Absence(periods, first);
    this.growth = new Growth(periods);
    this.#failures = new Failures(labels, periods, first);
    this.#stalls = new Stalls(periods, first);
  }

  /**
   * Nothing can be consumed during an outage, so the periods start again at the next reading. A known warning stays.
   */
  interrupt(): void {
    this.#isInterrupted = !this.findings.some(({ isHarm }) => isHarm);
  }

  record(now: Reading): void {
    const before = this.#isInterrupted ? now : this.#latest;
    if (this.#isInterrupted)
      for (const rule of [this.absence, this.growth, this.#failures, this.#stalls]) rule.restart(now);
    this.#isInterrupted = false;
    this.#latest = now;
    if (now.clients.length > 0) this.#lastClients = now.clients;
    const missing = this.absence.judge(before, now, this.#lastClients);
    if (missing?.isHarm === true) this.growth.restart();
    const symptoms = [
      this.#failures.judge(before, now, this.#lastClients),
      this.#stalls.judge(before, now),
      missing,
      this.growth.judge(now),
    ];
    this.findings = symptoms.flatMap((each) => (each === undefined ? [] : this.#toFinding(each)));
  }

  #toFinding({ kind, text, culprits, ...details }: Symptom): Finding {
    const [open] = culprits ?? this.#latest.clients;
    // A label that changed at each reconnect of a crashing client would restart the alert's timer.
    const known = this.findings.find((each) => each.kind === kind)?.labels.client;
    const client = culprits === undefined ? (known ?? this.#lastClients[0]?.name) : open?.name;
    const labels = { ...this.#labels, ...(client !== undefined && { client }) };
    const connection = open && { vhost: this.#labels.vhost ?? "/", peer: open.peer };
    const sentence = `${text.endsWith(".") ? "The " : ""}${nameOf(this.#labels)} ${text}`;
    const holdsLocks = kind === "consumers-stuck" && this.#labels.entity !== undefined;
    return {
      ...trouble(kind, sentence, labels),
      ...(holdsLocks && { remedy: STUCK_RECEIVER_REMEDY }),
      ...details,
      connection,
    };
  }
}

// Passes the discards of one stream's entities to the root virtual host, which counts and lists them.
import type { DiscardRecorder } from "@amqp/core/ports";
import { idToText } from "@amqp/protocols/shared";
import { pathFromToken, pathOf, tokenIn } from "./descriptions/addresses.ts";
import type { EntityRecords } from "./entities/records.ts";
import type { EntityDiscard } from "./nats/store-listener.ts";

export class EntityDiscards {
  readonly #recorder: DiscardRecorder;
  readonly #records: EntityRecords;
  readonly #root: string;
  /** The path of each token that has had a discard. A dead-letter queue has the path of its entity. */
  readonly #paths: Map<string, string> = new Map();

  constructor(recorder: DiscardRecorder, records: EntityRecords, root: string) {
    this.#recorder = recorder;
    this.#records = records;
    this.#root = root;
  }

  record(subject: string, { reason, outcome, messages = 1, message, publisher }: EntityDiscard): void {
    const token = tokenIn(this.#root, subject);
    const name = this.#paths.get(token) ?? this.#find(token);
    const properties = message?.properties;
    const identity = {
      messageId: idToText(properties?.messageId),
      correlationId: idToText(properties?.correlationId),
      routingKey: properties?.subject,
    };
    // A deleted entity has no record, and gets no counter.
    if (name !== undefined || reason === "deleted")
      this.#recorder.record({
        kind: "entity",
        name: name ?? pathFromToken(token),
        reason,
        outcome,
        messages,
        message: identity,
        publisher,
      });
  }

  recordChanged(path: string): void {
    if (this.#records.get(path) !== undefined) return;
    for (const [token, name] of this.#paths) {
      if (pathOf(name) !== path) continue;
      this.#paths.delete(token);
      this.#recorder.forget({ kind: "entity", name });
    }
  }

  #find(token: string): string | undefined {
    const record =
      this.#records.get(pathFromToken(token)) ??
      this.#records.get(pathFromToken(token.replace(/\$dlq(\$transfer)?$/, "")));
    if (record !== undefined) this.#paths.set(token, record.path);
    return record?.path;
  }
}

/**
 * NATS checks only the subjects on which a message is stored. This checks the others, such as the exchange of a copied
 * message.
 */
import { Cache } from "@amqp/util";
import type { Permissions } from "../ports/jetstream.ts";
import type { Wait } from "./waiting-publishes.ts";

/** How long an answer is used after a change of the permissions. */
const MAX_AGE_MS = 2_000;
const MAX_CACHED_FILTERS = 4_096;

interface Answer {
  readonly isPermitted: boolean;
  readonly at: number;
}

export class PublishRights {
  readonly #permissions: Permissions;
  readonly #answers: Cache<Wait | Answer> = new Cache(MAX_CACHED_FILTERS);

  constructor(permissions: Permissions) {
    this.#permissions = permissions;
  }

  /** Tries the wildcards above the subject first, so that distinct routing keys share one request. */
  permits(subject: string): boolean | Wait {
    for (let dot = subject.indexOf("."); dot >= 0; dot = subject.indexOf(".", dot + 1)) {
      const answer = this.#ask(`${subject.slice(0, dot)}.>`);
      if (answer !== false) return answer;
    }
    return this.#ask(subject);
  }

  #ask(filter: string): boolean | Wait {
    const known = this.#answers.get(filter);
    if (known instanceof Promise) return known;
    if (known !== undefined && performance.now() - known.at < MAX_AGE_MS) return known.isPermitted;
    const asking = this.#permissions.publish(filter).then(
      (denied) => this.#answers.set(filter, { isPermitted: denied === undefined, at: performance.now() }),
      (error: unknown) => {
        this.#answers.delete(filter);
        throw error;
      },
    );
    this.#answers.set(filter, asking);
    return asking;
  }
}

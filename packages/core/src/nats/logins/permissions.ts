/**
 * Finds the permissions of a NATS user by trying them on its own connection.
 *
 * No attempt can change anything: a write to the bucket expects an impossible sequence, a pull has room for no message,
 * and an acknowledgement names a delivery that never happened. The server answers a permitted attempt, and reports a
 * violation otherwise.
 */

import {
  apiPrefix,
  IN_PROGRESS,
  isNoResponders,
  isTimeout,
  permissionViolationIn,
  probeSubject,
} from "@amqp/jetstream/internal";
import { fittedName } from "@amqp/jetstream/util";
import { intersects, isSubset } from "@amqp/translator";
import { nextTurn, retry } from "@amqp/util";
import { headers, type Msg, type MsgHdrs, type NatsConnection } from "@nats-io/nats-core";
import { JetStreamUnavailable, type Permissions } from "../../ports/jetstream.ts";

/** An impossible last sequence: the highest that the server can read. */
const IMPOSSIBLE_SEQUENCE = "18446744073709551615";
const EMPTY_PULL = '{"batch":1,"no_wait":true,"max_bytes":1}';
/** How long an answer may take before the attempt is repeated: the server that was asked may have failed. */
const ATTEMPT_TIMEOUT_MS = 2_000;
const READ_MAX_AGE_MS = 1_000;

export interface PermissionsOptions {
  /** A connection of the login, but not the one that delivers, where a violation means something else. */
  readonly connection: NatsConnection;
  readonly stream: string;
  readonly bucket: string;
  readonly domain: string | undefined;
  /** How long unanswered attempts are repeated. */
  readonly timeoutMs: number;
}

interface UserInfo {
  readonly data?: { readonly permissions?: { readonly publish?: { allow?: string[]; deny?: string[] } | null } };
}

export class NatsPermissions implements Permissions {
  readonly #options: PermissionsOptions;
  readonly #api: string;
  /** Queues that it may consume from, as of {@link #consumableSince}. */
  readonly #consumable: Set<string> = new Set<string>();
  #consumableSince = 0;
  #readViolations = 0;
  #reported: { readonly at: number; readonly info: Promise<UserInfo> } | undefined;

  readonly quiet: Pick<Permissions, "configure" | "read"> = {
    configure: async (key) => (await this.#reportedAsDenied([this.#keySubject(key)])) ?? this.configure(key),
    read: async (queue) => (await this.#reportedAsDenied(this.#readSubjects(queue))) ?? this.read(queue),
  };

  constructor(options: PermissionsOptions) {
    this.#options = options;
    this.#api = apiPrefix(options.domain);
  }

  async configure(key: string): Promise<string | undefined> {
    const block = headers();
    block.set("Nats-Expected-Last-Subject-Sequence", IMPOSSIBLE_SEQUENCE);
    const target = this.#keySubject(key);
    return await this.#denied(target, this.#ask(target, block));
  }

  async read(queue: string): Promise<string | undefined> {
    if (performance.now() - this.#consumableSince > READ_MAX_AGE_MS) {
      this.#consumable.clear();
      this.#consumableSince = performance.now();
    }
    if (this.#consumable.has(queue)) return undefined;
    const [pull, ack] = this.#readSubjects(queue);
    const denied = await Promise.all([this.#deniedRead(pull, EMPTY_PULL), this.#deniedRead(ack, IN_PROGRESS)]);
    const subject = denied.find((each) => each !== undefined);
    if (subject === undefined) this.#consumable.add(queue);
    return subject;
  }

  /** Reads the login's permissions from the server, because native subscribers would receive a trial publish. */
  async publish(filter: string): Promise<string | undefined> {
    return permits(await this.#readInfo(filter), filter) ? undefined : filter;
  }

  #keySubject(key: string): string {
    const { domain, bucket } = this.#options;
    const subject = `$KV.${bucket}.${key}`;
    return domain === undefined ? subject : `${this.#api}.${subject}`;
  }

  #readSubjects(queue: string): readonly [pull: string, ack: string] {
    const { stream } = this.#options;
    return [`${this.#api}.CONSUMER.MSG.NEXT.${stream}.${fittedName(queue)}`, probeSubject(stream, queue)];
  }

  async #reportedAsDenied(subjects: readonly [string, ...string[]]): Promise<string | undefined> {
    if (this.#reported === undefined || performance.now() - this.#reported.at > READ_MAX_AGE_MS)
      this.#reported = { at: performance.now(), info: this.#readInfo(subjects[0]) };
    const info = await this.#reported.info;
    return subjects.find((subject) => !permits(info, subject));
  }

  async #readInfo(filter: string): Promise<UserInfo> {
    const answer = await this.#ask("$SYS.REQ.USER.INFO").catch((cause: unknown) => {
      throw new PermissionUnknown(`${filter}: NATS did not report the permissions of this login`, { cause });
    });
    return answer.json<UserInfo>();
  }

  /**
   * Nobody answers for a queue without a consumer, but the server reports a violation before it answers the next ping.
   */
  #deniedRead(subject: string, payload: string): Promise<string | undefined> {
    const { connection, timeoutMs } = this.#options;
    const attempt = (): Promise<unknown> => {
      const before = this.#readViolations;
      const asking = connection.request(subject, payload, { timeout: ATTEMPT_TIMEOUT_MS });
      asking.catch((error: unknown) => {
        if (permissionViolationIn(error) !== undefined) this.#readViolations++;
      });
      // The client gives a violation to the oldest request on that subject, which may be an earlier one.
      const passed = connection
        .flush()
        .then(nextTurn)
        .then(
          () => (before === this.#readViolations ? undefined : asking),
          () => asking,
        );
      return Promise.race([asking, passed]);
    };
    return this.#denied(subject, retry(attempt, { delayMs: 0, timeoutMs, shouldRetry: isTimeout }));
  }

  async #denied(subject: string, attempt: Promise<unknown>): Promise<string | undefined> {
    try {
      await attempt;
      return undefined;
    } catch (error) {
      const violation = permissionViolationIn(error);
      if (violation !== undefined) return violation.subject;
      // No receiver: permitted, and the operation itself will report that.
      if (isNoResponders(error)) return undefined;
      throw new PermissionUnknown(`${subject}: NATS did not say whether this login may write to it`, { cause: error });
    }
  }

  #ask(subject: string, block?: MsgHdrs): Promise<Msg> {
    const { connection, timeoutMs } = this.#options;
    const options = { timeout: ATTEMPT_TIMEOUT_MS, ...(block && { headers: block }) };
    return retry(() => connection.request(subject, "", options), { delayMs: 0, timeoutMs, shouldRetry: isTimeout });
  }
}

function permits({ data }: UserInfo, filter: string): boolean {
  if (data === undefined) return false;
  const { allow = [">"], deny = [] } = data.permissions?.publish ?? {};
  return allow.some((each) => isSubset(filter, each)) && !deny.some((each) => intersects(filter, each));
}

/** No answer: treated as any other timeout of JetStream. */
class PermissionUnknown extends JetStreamUnavailable {
  override readonly name: string = "PermissionUnknown";
}

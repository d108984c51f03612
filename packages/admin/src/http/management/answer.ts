/**
 * The responses of the management API in RabbitMQ's format: a status with a JSON body, or an error with `error` and
 * `reason`.
 */
import { isRefusal, type Refusal } from "@amqp/core/ports";
import type { Overflow } from "../../actions/overflow.ts";
import { REASONS } from "../../rabbitmq-plugins.ts";

export interface Answer {
  /** Further fields of the request's audit line. */
  readonly audit?: object;
  readonly status: number;
  /** Absent: an empty body. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export const NO_CONTENT: Answer = { status: 204 };

/** The answer to a PUT. */
export function stored(isNew: boolean): Answer {
  return isNew ? { status: 201 } : NO_CONTENT;
}

export function ok(body: unknown): Answer {
  return { status: 200, body };
}

/** Ends a request with an error: `error` is its kind, `reason` says what to do. */
export class Failure extends Error {
  readonly status: number;
  readonly error: string;

  constructor(status: number, error: string, reason: string) {
    super(reason);
    this.status = status;
    this.error = error;
  }

  get answer(): Answer {
    return { status: this.status, body: { error: this.error, reason: this.message } };
  }
}

/** A 405 response, as in RFC 9110, 15.5.6. */
export class MethodNotAllowed extends Failure {
  readonly #allow: string;

  constructor(methods: readonly string[]) {
    super(405, "method_not_allowed", `use ${methods.join(", ")}`);
    this.#allow = methods.flatMap((method) => (method === "GET" ? ["GET", "HEAD"] : method)).join(", ");
  }

  override get answer(): Answer {
    return { ...super.answer, headers: { allow: this.#allow } };
  }
}

export function notFound(reason: string = REASONS.notFound): Failure {
  return new Failure(404, "Object Not Found", reason);
}

/** @throws Failure */
export function found<T>(value: T | undefined): T {
  if (value === undefined) throw notFound();
  return value;
}

export function forbidden(reason: string): Failure {
  return new Failure(403, "not_authorised", reason);
}

export function badRequest(reason: string): Failure {
  return new Failure(400, "bad_request", reason);
}

/** Throws an AMQP refusal as its HTTP error. */
export function unlessRefused<T>(answer: T | Refusal): T {
  if (!isRefusal(answer)) return answer;
  throw (answer.code === 404 ? notFound : answer.code === 403 ? forbidden : badRequest)(answer.text);
}

/** Adds the number of messages that a change has removed. RabbitMQ's clients expect no body, so it is a header. */
export function withDeleted(messages: number, answer: Answer = NO_CONTENT): Answer {
  return { ...answer, headers: { ...answer.headers, "deleted-messages": `${messages}` } };
}

/** Adds the numbers of messages that lower length limits have deleted, and dead-lettered. */
export function withOverflows(overflows: readonly Overflow[], answer: Answer = NO_CONTENT): Answer {
  const sum = (isLettered: boolean): number =>
    overflows.reduce(
      (total, { messages, isDeadLettered }) => total + (isDeadLettered === isLettered ? messages : 0),
      0,
    );
  const lettered = sum(true) > 0 && { "dead-lettered-messages": `${sum(true)}` };
  return withDeleted(sum(false), { ...answer, headers: { ...answer.headers, ...lettered } });
}

/** The answer to a change that has no result. */
export async function done(change: Promise<unknown>): Promise<Answer> {
  unlessRefused(await change);
  return NO_CONTENT;
}

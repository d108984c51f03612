/** The responses of the management API in RabbitMQ's format: a status with a JSON body, or an error with `error` and `reason`. */
import type { Refusal } from "@amqp/broker/internal";

export interface Answer {
  readonly status: number;
  /** Absent: an empty body. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

export const NO_CONTENT: Answer = { status: 204 };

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

export function notFound(reason = "Not Found"): Failure {
  return new Failure(404, "Object Not Found", reason);
}

export function badRequest(reason: string): Failure {
  return new Failure(400, "bad_request", reason);
}

/** The HTTP error for an AMQP refusal. */
export function refused({ code, text }: Refusal): Failure {
  if (code === 404) return notFound(text);
  return code === 403 ? new Failure(403, "not_authorised", text) : badRequest(text);
}

/** The answer itself, unless it is a refusal. */
export function unlessRefused<T>(answer: T | Refusal): Exclude<T, Refusal> {
  if (typeof answer === "object" && answer !== null && "kind" in answer && answer.kind === "refusal") {
    throw refused(answer as Refusal);
  }
  return answer as Exclude<T, Refusal>;
}

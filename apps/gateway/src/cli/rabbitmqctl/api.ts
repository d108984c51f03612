/** Requests to the management API, through the gateway's control socket. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { REASONS } from "@amqp/admin/rabbitmq-plugins";

// An import would also load the WebSocket client of Node.js, which doubles the time of a command.
const { request } = process.getBuiltinModule("node:http");

/** The codes of sysexits.h, which RabbitMQ's tools use. */
export const EXIT = { usage: 64, data: 65, noUser: 67, unavailable: 69, software: 70, timeout: 75 } as const;

export type Row = Readonly<Record<string, unknown>>;

export class CommandError extends Error {
  readonly exitCode: number;
  /** The API's status, if it has answered. */
  readonly status: number | undefined;

  constructor(exitCode: number, message: string, status?: number) {
    super(message);
    this.exitCode = exitCode;
    this.status = status;
  }
}

/** A template tag that percent-encodes its values. An empty one would make the path that of another route. */
export function at(parts: TemplateStringsArray, ...names: readonly unknown[]): string {
  if (names.some((name) => /^\.{0,2}$/.test(String(name ?? ""))))
    throw new CommandError(EXIT.usage, "a name cannot be empty, . or ..");
  return String.raw(parts, ...names.map((name) => encodeURIComponent(String(name))));
}

/** `route` is `METHOD path`. A Buffer is sent as it is, and any other body as JSON. @throws CommandError */
export async function call<T = Row>(route: string, body?: object, headers: Record<string, string> = {}): Promise<T> {
  const socketPath = process.env.AMQP_CONTROL_SOCKET;
  if (!socketPath)
    throw new CommandError(
      EXIT.unavailable,
      "set AMQP_CONTROL_SOCKET to the same path for the gateway and for this command",
    );
  const [method, path] = route.split(" ");
  const sent = request({ socketPath, method, path: `/api/${path}`, headers });
  sent.end(Buffer.isBuffer(body) ? body : JSON.stringify(body));
  const [response] = (await once(sent, "response").catch(({ message }: Error) => {
    throw new CommandError(
      EXIT.unavailable,
      `the gateway cannot be reached (${message}): wait for it with await_startup, and run as its user or as root`,
    );
  })) as [IncomingMessage];
  const {
    statusCode = 0,
    headers: { "import-notes": notes },
  } = response;
  const answer = JSON.parse((await text(response)) || "{}");
  if (notes !== undefined) console.error(`note: ${notes}`);
  if (statusCode < 300) return answer;
  const reason =
    answer.reason === REASONS.notFound ? `${decodeURIComponent(path ?? "")} does not exist` : answer.reason;
  throw new CommandError(EXIT.unavailable, reason, statusCode);
}

/** A rejection handler that gives a missing object the exit code that RabbitMQ has for this command. */
export function ifMissing(exitCode: number): (error: CommandError) => never {
  return (error) => {
    throw error.status === 404 ? new CommandError(exitCode, error.message) : error;
  };
}

/** Like {@link call}, but resolves to undefined if the object does not exist. */
export function callIfFound(...args: Parameters<typeof call>): Promise<Row | undefined> {
  return call(...args).catch((error: unknown) => {
    if (error instanceof CommandError && error.status === 404) return undefined;
    throw error;
  });
}

/** Parses the target of a request line. A malformed target results in an error response, never in an exception. */
import type { IncomingMessage } from "node:http";

/** The target's path as it was sent. Its URL has resolved `.` and `..`, which can be the names of objects. */
export function rawPathOf({ url = "/" }: Pick<IncomingMessage, "url">): string {
  return url.replace(/^\w+:\/\/[^/]*|[?#].*/gs, "");
}

/** RFC 9112 3.2: a path, or a whole URL as proxies send it. Undefined: neither, such as `*`. */
export function targetOf({ url = "/" }: Pick<IncomingMessage, "url">): URL | undefined {
  return URL.parse(url.startsWith("/") ? `http://localhost${url}` : url) ?? undefined;
}

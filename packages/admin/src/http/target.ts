/** Parses the target of a request line. A malformed target results in an error response, never in an exception. */
import type { IncomingMessage } from "node:http";

export type Target = Pick<URL, "pathname" | "search" | "searchParams">;

/**
 * RFC 9112 3.2: a path, or a whole URL as proxies send it. Undefined: neither, such as `*`. The path stays as it was
 * sent, because a URL would resolve the names `.` and `..`, and so address another object.
 */
export function targetOf({ url = "/" }: Pick<IncomingMessage, "url">): Target | undefined {
  const parsed = URL.parse(url.startsWith("/") ? `http://localhost${url}` : url);
  if (parsed === null) return undefined;
  const pathname = url.replace(/^\w+:\/\/[^/]*|[?#].*/gs, "") || "/";
  return { pathname, search: parsed.search, searchParams: parsed.searchParams };
}

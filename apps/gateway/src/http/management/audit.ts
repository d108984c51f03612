/** The audit line of a management request: who changed, purged, moved or deleted what, and with which result. */
import type { Answer } from "./answer.ts";
import type { Body } from "./body.ts";

/** These change no object and remove no message. */
const UNAUDITED = /^GET |\/(publish|send)$/;

/** The fields of a request that are logged. Passwords, hashes and message contents are not among them. */
const LOGGED_FIELDS = [
  ...["tags", "configure", "write", "read", "exchange", "pattern", "apply-to", "definition", "kind", "filter"],
  ...[
    "ackmode",
    "count",
    "sequence",
    "sequences",
    "message_id",
    "header",
    "text",
    "reason",
    "origin",
    "state",
    "session",
    "to_queue",
    "to_exchange",
    "routing_key",
  ],
];
const MAX_FIELD_CHARS = 1_000;

export function isAudited(route: string): boolean {
  return !UNAUDITED.test(route);
}

/** The fields that say what was asked for and what came of it. A move that fails can have moved some messages. */
export function describeChange(route: string, names: readonly string[], body: Body, answer: Answer): object {
  const rest = [...names];
  const [method, path = ""] = route.split(" ");
  // In definitions, `users` has passwords.
  const logged = route === "POST users/bulk-delete" ? ["users"] : LOGGED_FIELDS;
  const request = Object.fromEntries(logged.flatMap((name) => (name in body ? [[name, cut(body[name])]] : [])));
  return {
    audit: method,
    object: path.replaceAll("*", () => encodeURIComponent(rest.shift() ?? "")),
    status: answer.status,
    ...(Object.keys(request).length > 0 && { request }),
    // The value of a parameter can hold passwords; that of a limit is a number.
    ...(typeof body.value === "number" && { value: body.value }),
    ...(("password" in body || "password_hash" in body) && { setsPassword: true }),
    ...(answer.status === 200 && /\/(move|discard|repair)$/.test(route) && { result: cut(answer.body) }),
  };
}

function cut(value: unknown): unknown {
  try {
    const text = JSON.stringify(value) ?? "";
    return text.length > MAX_FIELD_CHARS ? `${text.slice(0, MAX_FIELD_CHARS)}...` : value;
  } catch {
    // A value that is nested too deeply must not keep its request out of the log.
    return "...";
  }
}

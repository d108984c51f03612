/** The routes that report the delayed messages which wait for an exchange or a queue. They reveal no content. */
import { ok, unlessRefused } from "../answer.ts";
import { count } from "../body.ts";
import type { Handler } from "../request.ts";
import { exchangeNamed } from "./operations.ts";

const DEFAULT_SCANNED_MESSAGES = 10_000;

const showDelayed =
  (kind: "exchange" | "queue"): Handler =>
  async ({ session, names: [vhost = "", given = ""], query, signal }) => {
    const asked = { limit: query.get("limit") ?? DEFAULT_SCANNED_MESSAGES };
    const limit = count(asked, "limit", { least: 1, most: Number.MAX_SAFE_INTEGER });
    const name = kind === "exchange" ? exchangeNamed(given) : given;
    const management = await session.manage(vhost);
    const report = unlessRefused(await management.readDelayed({ kind, name, limit, signal }));
    const next = report.next.map(({ dueAt, routingKey, bytes, isRetry }) => ({
      due_at: dueAt,
      routing_key: routingKey,
      payload_bytes: bytes,
      retry: isRetry,
    }));
    return ok({ messages: report.count, next, scanned: report.scanned, complete: report.isComplete });
  };

export const DELAYED_ROUTES: Readonly<Record<string, Handler>> = {
  "GET exchanges/*/*/delayed": showDelayed("exchange"),
  "GET queues/*/*/delayed": showDelayed("queue"),
};

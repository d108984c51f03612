/** Accounts for the dead letters that a deletion or a purge removes before they are stored. */
import type { Log } from "../../logger.ts";
import { shownName } from "../records/shown-name.ts";
import type { DiscardRecorder } from "./discards.ts";

/** `messages` is null if their number is unknown. */
export function reportLostLetters(
  { log, discards }: { readonly log: Log; readonly discards: DiscardRecorder },
  name: string,
  reason: "deleted" | "purged",
  messages: number | null,
): void {
  if (messages === 0) return;
  discards.record({ kind: "queue", name, reason, outcome: "dead_letter_abandoned", messages });
  log.warn(
    { queue: shownName(name), messages },
    `dead letters are lost, because their queue was ${reason} before they could be stored`,
  );
}

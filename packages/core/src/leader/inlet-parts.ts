/** Refuses the deletions that would make an inlet lose the messages that NATS has confirmed. */
import { toName } from "@amqp/translator";
import { serves } from "../ports/behaviours.ts";
import { inletGuardOf } from "../ports/records/inlets.ts";
import { type Refusal, refuse } from "../refusals.ts";
import type { LeaderContext } from "./context.ts";

/** Returns the refusal if the object with this word is a guarded part of an inlet. */
export function checkInletPart(
  { topology, profile }: Pick<LeaderContext, "topology" | "profile">,
  part: "queue" | "exchange" | "binding",
  word: string,
): Refusal | undefined {
  // Without the profile, no shovel forwards the queue, and no command could remove the guard.
  const guard = serves(profile, "live-policies") ? inletGuardOf(topology, toName(word)) : undefined;
  if (guard === undefined || (guard.isClosed === true && part !== "queue")) return undefined;
  return refuse("inlet-part", { queue: word });
}

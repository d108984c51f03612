// The reason for dead-lettering a message, which clients read from its application properties.
import { type Composite, type Entries, fields, lookup, textOf } from "@amqp/codec10";

/** A reason and a description of this length fit even into a message of the maximum size. */
const TRUNCATED_REASON_CHARS = 80;

export interface DeadLetterReason {
  readonly reason?: string | undefined;
  readonly description?: string | undefined;
  /** Application properties to change in the dead letter. */
  readonly changed?: Entries | undefined;
}

const REASON = "DeadLetterReason";
const DESCRIPTION = "DeadLetterErrorDescription";

export function reasonOf({ error }: Composite<"rejected">): DeadLetterReason {
  const info = error?.info;
  return {
    reason: textOf(lookup(info, REASON)),
    description: textOf(lookup(info, DESCRIPTION)) ?? error?.description,
    changed: (info ?? []).filter(([name]) => ![REASON, DESCRIPTION].includes(textOf(name) ?? "")),
  };
}

/** The reason, truncated to fit into any message. */
export function shortened({ reason, description }: DeadLetterReason): Entries {
  return fields({
    DeadLetterReason: reason?.slice(0, TRUNCATED_REASON_CHARS),
    DeadLetterErrorDescription: description?.slice(0, TRUNCATED_REASON_CHARS),
  });
}

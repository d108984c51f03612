// Why a message goes to the dead-letter queue, as its clients read it there in application properties.
import { type Composite, type Entries, fields, lookup, textOf } from "@amqp/codec10";

/** Characters of a reason and a description for which a message of the greatest size has room. */
const SHORT = 80;

/** Why a message goes to the dead-letter queue. */
export interface DeadLetterReason {
  readonly reason?: string | undefined;
  readonly description?: string | undefined;
  /** Application properties that are changed with it. */
  readonly changed?: Entries | undefined;
}

const REASON = "DeadLetterReason";
const DESCRIPTION = "DeadLetterErrorDescription";

/** What a client that rejects a message says of it. */
export function reasonOf({ error }: Composite<"rejected">): DeadLetterReason {
  const info = error?.info;
  return {
    reason: textOf(lookup(info, REASON)),
    description: textOf(lookup(info, DESCRIPTION)) ?? error?.description,
    changed: (info ?? []).filter(([name]) => ![REASON, DESCRIPTION].includes(textOf(name) ?? "")),
  };
}

/** A reason for which every message leaves room. */
export function shortened({ reason, description }: DeadLetterReason): Entries {
  return fields({
    DeadLetterReason: reason?.slice(0, SHORT),
    DeadLetterErrorDescription: description?.slice(0, SHORT),
  });
}

// Checks the properties and keys of an entity that administration or an import is about to store.

import { pathOf, withoutNamespace } from "../descriptions/addresses.ts";
import { checkAuthorizationRules } from "../descriptions/authorization-rules.ts";
import { checkLimits, readOptions } from "../descriptions/description.ts";
import { DescriptionError } from "../descriptions/description-error.ts";
import { forwardsSessions, SESSIONS_NOT_FORWARDED } from "../descriptions/forwarding.ts";
import { checkTierSize } from "../descriptions/tier.ts";
import type { Store } from "../nats/store.ts";
import type { EntityRecord } from "./records.ts";

/** The largest message of Azure's Premium tier. */
const PREMIUM_MESSAGE_KILOBYTES = 102_400;

/** An entity that exceeds a limit already, as `present`, can still be updated. @throws DescriptionError */
export function checkEntity(
  record: EntityRecord,
  store: Pick<Store, "tier" | "maxMessageSize">,
  present?: EntityRecord,
): void {
  checkLimits(record);
  if (forwardsSessions(record) && !(present && forwardsSessions(present)))
    throw new DescriptionError(`${withoutNamespace(record.path)}: ${SESSIONS_NOT_FORWARDED}`);
  if (present !== undefined && forwardsToItself(record) && !forwardsToItself(present))
    throw new DescriptionError(
      `${withoutNamespace(record.path)} cannot forward to itself, which would dead-letter all its messages: choose another ForwardTo`,
    );
  checkAuthorizationRules(record.kind, record.authorizationRules);
  const { tier, maxMessageSize: tierSize } = store;
  const isResized = present === undefined || readOptions(present).maxBytes !== readOptions(record).maxBytes;
  if (tier !== undefined && isResized) checkTierSize(record);
  // Clients send back the size that they have read.
  const { MaxMessageSizeInKilobytes: kilobytes } = record.properties;
  const isKept = kilobytes === present?.properties.MaxMessageSizeInKilobytes;
  if (tier !== undefined && !isKept && Number(kilobytes) > toKilobytes(tierSize)) {
    throw new DescriptionError(
      "MaxMessageSizeInKilobytes can be raised only in Azure's Premium tier: omit it, or unset AMQP_SERVICEBUS_TIER",
    );
  }
  // Start-up code for the Premium tier sets its limit. Senders are told the limit of NATS if that is lower.
  const most = Math.max(PREMIUM_MESSAGE_KILOBYTES, toKilobytes(tierSize));
  const { maxMessageSize } = readOptions(record);
  if (maxMessageSize === Number.POSITIVE_INFINITY || toKilobytes(maxMessageSize) <= most) return;
  throw new DescriptionError(`MaxMessageSizeInKilobytes must be at most ${most}`);
}

function forwardsToItself(record: EntityRecord): boolean {
  return readOptions(record).forwardTo === pathOf(record.path);
}

export function toKilobytes(octets: number): number {
  return Math.floor(octets / 1_024);
}

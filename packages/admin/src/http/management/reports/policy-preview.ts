/** Tells what changes of the policies would do to the queues and exchanges. It counts only the queues that they concern. */

import { isDeepStrictEqual } from "node:util";
import { checkSettingsChange, dropHeadLimit, PatternTooSlow } from "@amqp/core";
import { type QueuePreview, type Refusal, refuse, type SettingsChange } from "@amqp/core/ports";
import type { Management } from "@amqp/protocols";
import type { PolicyEffect, PolicyPreview } from "../responses.ts";

/** Lists the queues and exchanges whose settings would change, and those to which a saved or deleted policy applies. */
export async function previewPolicies(
  { inspector }: Management,
  vhost: string,
  changes: readonly SettingsChange[],
): Promise<Refusal | PolicyPreview> {
  const refusal = changes.values().map(checkSettingsChange).find(Boolean);
  if (refusal !== undefined) return refusal;
  const named = new Set(
    changes.map((each) => `${each.part} ${"put" in each ? each.put.name : "remove" in each && each.remove}`),
  );
  const hasNamed = ({
    policy,
    operator_policy: operator,
  }: Pick<PolicyEffect["after"], "policy" | "operator_policy">): boolean =>
    (policy !== undefined && named.has(`policies ${policy}`)) ||
    (operator !== undefined && named.has(`operatorPolicies ${operator}`));
  let previews: Awaited<ReturnType<typeof inspector.previewPolicies>>;
  try {
    previews = await inspector.previewPolicies(changes);
  } catch (error) {
    if (!(error instanceof PatternTooSlow)) throw error;
    return refuse("invalid-setting", { text: error.message });
  }
  const effects = new Map(
    previews.queues
      .map(({ name, type, before, after }) => ({ name, before: toLimits(before), after: toLimits(after), type }))
      .filter(({ before, after }) => hasNamed(after) || !isDeepStrictEqual(before, after))
      .map((effect) => [effect.name, effect]),
  );
  const exchanges = previews.exchanges
    .filter(({ before, after }) => hasNamed(after) || !isDeepStrictEqual(before, after))
    .map((exchange) => ({ vhost, ...exchange }));
  if (effects.size === 0) return { queues: [], exchanges };
  const { items } = await inspector.queues({ allowUncounted: true, only: new Set(effects.keys()) });
  const queues = items.flatMap(({ name, consumers, ready, unacked }) => {
    const effect = effects.get(name);
    return effect ? { vhost, ...effect, consumers, messages_ready: ready, messages_unacknowledged: unacked } : [];
  });
  return { queues, exchanges };
}

function toLimits({ policy, applied }: QueuePreview["after"]): PolicyEffect["after"] {
  const drops = dropHeadLimit(policy) !== undefined;
  return {
    policy: applied?.policy,
    operator_policy: applied?.operatorPolicy,
    expires: policy?.expires,
    message_ttl: policy?.ttl,
    max_age: policy?.retainedMs,
    max_length: drops ? policy?.maxLength : undefined,
    max_bytes: drops ? policy?.maxBytes : policy?.retainedBytes,
    dead_letters: policy?.deadLetter !== undefined,
  };
}

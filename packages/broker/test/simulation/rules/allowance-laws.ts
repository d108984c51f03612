// Checks the relations that `AllowanceCounters` states, around each call of every allowance. Importing this file
// installs the checks.
import { Allowance } from "../../../../core/src/queue/owner/reader/allowance.ts";
import { violate } from "../site.ts";

const GROWING = ["taken", "takenAtCheckpoint", "sentLimit", "storedLimit"] as const;
/** The value of `taken` up to which the latest checkpoint of each allowance would flag messages after a crash. */
const lastAnnounced = new WeakMap<Allowance, number>();

function law(holds: boolean, text: string, { counters }: Allowance) {
  if (!holds) violate(`an allowance breaks "${text}": ${JSON.stringify(counters)}`);
}

/** Runs a call and checks the counters after it. `granted`: the value to which the call may raise the stored limit. */
function checked<T>(allowance: Allowance, call: () => T, granted = 0): T {
  const before = allowance.counters;
  const result = call();
  const after = allowance.counters;
  for (const name of GROWING) law(after[name] >= before[name], `${name} never decreases`, allowance);
  law(after.takenAtCheckpoint <= after.taken, "takenAtCheckpoint <= taken", allowance);
  law(after.storedLimit <= after.sentLimit, "storedLimit <= sentLimit", allowance);
  law(after.storedLimit <= Math.max(before.storedLimit, granted), "only a stored checkpoint grants", allowance);
  law(after.inherited === 0 || after.sentLimit === 0, "a limit ends the inheritance", allowance);
  return result;
}

const { prototype } = Allowance;
const { inherit, take, spend, allows, announce } = prototype;

prototype.inherit = function (stored, suspect) {
  checked(this, () => inherit.call(this, stored, suspect));
};

prototype.take = function (sequence, isInside) {
  checked(this, () => take.call(this, sequence, isInside));
};

prototype.spend = function () {
  checked(this, () => spend.call(this));
};

prototype.allows = function (sequence, backlog) {
  const isAllowed = checked(this, () => allows.call(this, sequence, backlog), this.counters.inherited);
  const { taken, storedLimit, unboundedUpTo } = this.counters;
  if (isAllowed && sequence > unboundedUpTo) {
    law(taken < storedLimit, "taken < storedLimit", this);
    law(taken < (lastAnnounced.get(this) ?? storedLimit), "a checkpoint revokes nothing", this);
  }
  return isAllowed;
};

prototype.announce = function () {
  const { ahead, stored } = checked(this, () => announce.call(this));
  const granted = this.counters.taken + ahead;
  lastAnnounced.set(this, granted);
  return { ahead, stored: () => checked(this, stored, granted) };
};

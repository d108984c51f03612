/**
 * Validates the names of queues and exchanges: by the rules of the specification, or allowing any name (`AMQP_NAMES`).
 *
 * Every operation that looks up or creates a name checks it here first, so that an invalid name gets the same refusal
 * everywhere. Deleting and unbinding skip the check, since an invalid name cannot exist. Inside core/, queues and
 * exchanges are identified by their words: their names as subject tokens (`toWord` of the translator).
 */

import type { Topology } from "@amqp/topology";
import {
  checkName,
  type Fault,
  isFault,
  type Named,
  type NameRule,
  PREDECLARED,
  toName,
  toWord,
} from "@amqp/translator";
import { checkExchangeKind, HEADERS_EXCHANGES, type Profile } from "../ports/profile.ts";
import { type Refusal, refuse, refuseFault } from "../refusals.ts";
import { checkEscapedName } from "../storage/tenant.ts";

/** The prefix of names that only the broker assigns (AMQP 3.1.2, 3.1.3). */
const RESERVED_PREFIX = "amq.";
/** RabbitMQ's AMQP 1.0 clients generate these queue names, so an application cannot avoid their dot. */
const CLIENT_GENERATED = /^client\.gen-[\w-]*$/;

export class Names {
  readonly #rule: NameRule;
  readonly #profile: Profile;

  constructor(rule: NameRule, profile: Profile = "hip") {
    this.#profile = profile;
    this.#rule = rule;
  }

  /** The refusal if the name is invalid for a queue or an exchange. */
  check(what: Named, name: string): Refusal | undefined {
    const isHeaders = what === "exchange" && HEADERS_EXCHANGES.has(name);
    const fault = isHeaders ? checkExchangeKind("headers", this.#profile) : this.#check(what, name);
    return isFault(fault) ? refuseFault(fault) : undefined;
  }

  /** Checks the name of a declaration like {@link check}, and refuses reserved names too. */
  checkNew(what: Named, name: string): Refusal | undefined {
    const refusal = this.check(what, name);
    const isPredeclared = what === "exchange" && (PREDECLARED.has(name) || HEADERS_EXCHANGES.has(name));
    if (refusal !== undefined || !name.startsWith(RESERVED_PREFIX) || isPredeclared) return refusal;
    return refuse("reserved-name", { argument: what, wanted: name });
  }

  /** Why that exchange cannot be deleted, whether it exists or not. */
  checkDeletion(exchange: string): Refusal | undefined {
    if (!exchange.startsWith(RESERVED_PREFIX)) return undefined;
    return refuse("system-exchange", { exchange: toWord("exchange", exchange) });
  }

  /** The AMQP specification defines the reserved names, so they are exempt from the strict rule. */
  #check(what: Named, name: string): Fault | undefined {
    const isExempt = name.startsWith(RESERVED_PREFIX) || (what === "queue" && CLIENT_GENERATED.test(name));
    if (this.#rule === "strict" && !isExempt) return checkName(what, name);
    return checkEscapedName(what, name);
  }

  /** The default prefix of server-named queues. */
  get generatedPrefix(): string {
    return this.#rule === "strict" ? "amq-gen" : "amq.gen";
  }
}

/** The name of a stored queue that the strict rule refuses. */
export function findUnreachableQueue(topology: Topology): string | undefined {
  const strict = new Names("strict");
  return [...topology.queues()].map(({ name }) => toName(name)).find((name) => strict.check("queue", name));
}

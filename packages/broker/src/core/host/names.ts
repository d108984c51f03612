/**
 * What clients may call queues and exchanges: the names of the specification, or any (`AMQP_NAMES`).
 *
 * Every operation that needs a name to exist, or creates it, asks here first, so that a name that cannot be is refused alike
 * wherever it is used. Deleting and unbinding do not ask: what cannot exist is already gone. Inside core/, queues and
 * exchanges are known by their words (`toWord` of the translator).
 */

import {
  checkName,
  checkWord,
  type Fault,
  isFault,
  type Named,
  type NameRule,
  PREDECLARED,
  toWord,
  WORD_OCTETS,
} from "@amqp/translator";
import { type Refusal, refuse, refuseFault } from "../../refusals.ts";
import { checkExchangeKind, HEADERS_EXCHANGES, type Profile } from "../ports/profile.ts";

/** Names that only the broker gives (AMQP 3.1.2, 3.1.3). */
const RESERVED = "amq.";
/** RabbitMQ's AMQP 1.0 clients generate these queue names, so an application cannot avoid their dot. */
const CLIENT_GENERATED = /^client\.gen-[\w-]*$/;

export class Names {
  readonly #rule: NameRule;
  readonly #octets: number;
  readonly #profile: Profile;

  /** `consumerPrefix`: what stands before a queue's word in the name of its consumer. */
  constructor(rule: NameRule, consumerPrefix = "", profile: Profile = "hip") {
    this.#profile = profile;
    this.#rule = rule;
    this.#octets = WORD_OCTETS - consumerPrefix.length;
  }

  /** Why there can be no queue or exchange of that name; undefined: there can. */
  check(what: Named, name: string): Refusal | undefined {
    const isHeaders = what === "exchange" && HEADERS_EXCHANGES.has(name);
    const fault = isHeaders ? checkExchangeKind("headers", this.#profile) : this.#check(what, name);
    return isFault(fault) ? refuseFault(fault) : undefined;
  }

  /** As {@link check}, for a declaration: reserved names are the broker's to give. */
  checkNew(what: Named, name: string): Refusal | undefined {
    const refusal = this.check(what, name);
    const isPredeclared = what === "exchange" && (PREDECLARED.has(name) || HEADERS_EXCHANGES.has(name));
    if (refusal !== undefined || !name.startsWith(RESERVED) || isPredeclared) return refusal;
    return refuse("reserved-name", { argument: what, wanted: name });
  }

  /** Why that exchange cannot be deleted, whether it exists or not. */
  checkDeletion(exchange: string): Refusal | undefined {
    if (!exchange.startsWith(RESERVED)) return undefined;
    return refuse("system-exchange", { exchange: toWord("exchange", exchange) });
  }

  /** The specification of AMQP gives reserved names, whatever the rule. */
  #check(what: Named, name: string): Fault | undefined {
    const isExempt = name.startsWith(RESERVED) || (what === "queue" && CLIENT_GENERATED.test(name));
    if (this.#rule === "strict" && !isExempt) return checkName(what, name);
    return checkWord(what, name, this.#octets);
  }

  /** Begins the name of a queue that the client left to the server. */
  get generatedPrefix(): string {
    return this.#rule === "strict" ? "amq-gen-" : "amq.gen-";
  }
}

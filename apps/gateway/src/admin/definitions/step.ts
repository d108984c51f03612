/** One declaration of an import. */
import type { Refusal } from "@amqp/broker/internal";

export interface Step {
  /** `queue invoices` */
  readonly name: string;
  /** Its arguments, and the policy that gives them. */
  readonly details: string;
  /** `new`: the import would create the item. `present`: it already exists as declared. */
  readonly state: "new" | "present" | { readonly refused: string };
  /** It declares a durable queue, which counts towards `AMQP_MAX_REPLICATED_QUEUES`. */
  readonly isReplicated?: boolean;
  /** Further fields of its audit line. */
  readonly audit?: object;
  run(): Promise<Pick<Refusal, "text"> | undefined>;
}

export function refusedStep(name: string, refused: string): Step {
  return { name, details: "", state: { refused }, run: async () => undefined };
}

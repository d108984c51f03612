/** One declaration of an import. */
import type { Refusal } from "@amqp/core/ports";

export interface Step {
  /** The step's display name, such as `queue invoices`. */
  readonly name: string;
  /** Its arguments, and the policy that gives them. */
  readonly details: string;
  /** `new`: the import would create the item. `present`: it already exists as declared. */
  readonly state: "new" | "present" | { readonly refused: string };
  /** The `new` item takes the place of a different one with its name. */
  readonly replaces?: boolean;
  /** The type of the durable queue that it declares, which may count towards `AMQP_MAX_REPLICATED_QUEUES`. */
  readonly durableType?: string | undefined;
  /** Whether the step is refused because the file uses federation. */
  readonly isFederation?: true;
  /** The virtual host that a refusal of `run` should name. */
  readonly vhost?: string;
  /** Further fields of its audit line. */
  readonly audit?: object;
  run(): Promise<Pick<Refusal, "text"> | undefined>;
}

/** Returns the line that explains a refused step, or none. */
export function problemsOf({ name, state }: Step): readonly string[] {
  return typeof state === "object" ? [`${name}: ${state.refused}`] : [];
}

export function refusedStep(name: string, refused: string): Step {
  return { name, details: "", state: { refused }, run: async () => undefined };
}

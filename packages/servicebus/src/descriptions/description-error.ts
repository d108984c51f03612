// The error of every module that validates a part of an entity's description.

/** Reports in one line what is wrong with a description. */
export class DescriptionError extends Error {
  override readonly name: string = "DescriptionError";
  /** The entity's property that is invalid, if the error is about one. */
  readonly property: string | undefined;

  constructor(message?: string, options?: ErrorOptions & { readonly property?: string }) {
    super(message, options);
    this.property = options?.property;
  }
}

/** A new entity or rule would exceed the limit of replicated queues, or a quota of the tier. */
export class TooManyEntities extends DescriptionError {}

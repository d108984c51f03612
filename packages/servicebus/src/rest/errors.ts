// The failures of Azure's REST messaging.

/** A refused request to Azure Service Bus's REST messaging, with its HTTP status. */
export class RestError extends Error {
  override readonly name: string = "RestError";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

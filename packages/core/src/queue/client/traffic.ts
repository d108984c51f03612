import type { ReturnCause } from "../../ports/message.ts";

/** What this replica has done with a queue's messages. It is on the hot path, so it only increments integers. */
export class QueueTraffic {
  delivered: number = 0;
  redelivered: number = 0;
  acknowledged: number = 0;
  returns: Record<string, number> | undefined;

  countReturn(cause: ReturnCause): void {
    this.returns ??= {};
    this.returns[cause] = (this.returns[cause] ?? 0) + 1;
  }

  countDelivery(isRedelivered: boolean): void {
    this.delivered++;
    if (isRedelivered) this.redelivered++;
  }
}

/**
 * Creates a durable consumer where a crash may have left files of an earlier one with the same name.
 *
 * nats-server skips a consumer whose files it cannot read, but keeps its directory. Creating the consumer again then fails
 * (damaged state file) or inherits the old position (damaged configuration file), which may lie beyond the stream's end.
 */
import { createInbox } from "@nats-io/nats-core";
import { Code, hasCode, JetStreamError, type Requests } from "../api/api.ts";

/** The server reports this under its generic code for a failed creation. */
const STORE_FAILED = "error creating store for consumer";

export interface ConsumerCreation<Info> {
  readonly stream: string;
  readonly name: string;
  create(): Promise<Info>;
  /** Whether the created consumer has a position that would skip messages. */
  isMisplaced(info: Info): Promise<boolean>;
  readonly leaseCheck?: (() => void) | undefined;
}

export async function createOverLeftovers<Info>(requests: Requests, creation: ConsumerCreation<Info>): Promise<Info> {
  const { stream, name, leaseCheck } = creation;
  try {
    const info = await creation.create();
    if (!(await creation.isMisplaced(info))) return info;
  } catch (error) {
    if (!(error instanceof JetStreamError && error.message.includes(STORE_FAILED))) throw error;
    // A direct consumer opens no store, and deleting a consumer without a store removes the directory of its name.
    const config = { name, direct: true, deliver_subject: createInbox(), ack_policy: "none", deliver_policy: "new" };
    await requests.write(
      `CONSUMER.CREATE.${stream}.${name}`,
      { stream_name: stream, config, action: "create" },
      leaseCheck,
    );
  }
  try {
    await requests.write(`CONSUMER.DELETE.${stream}.${name}`, undefined, leaseCheck);
  } catch (error) {
    if (!hasCode(error, Code.consumerNotFound)) throw error;
  }
  return await creation.create();
}

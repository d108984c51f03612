// Prepares an AMQP 1.0 connection for the close of a stopping gateway.
import type { Engine, Link } from "@amqp/engine10";
import { atMost, atMostUntil } from "@amqp/util";
import type { AwaitJobs } from "../server/protocol.ts";
import type { Transport } from "../server/transport.ts";
import type { OutgoingLink } from "./link-connection.ts";
import type { ConnectionNodes } from "./nodes.ts";

/** How long a stopping gateway waits for JetStream to store a client's messages. */
const SHUTDOWN_STORE_TIMEOUT_MS = 2_000;
/** How long it waits for a client to finish the detach of its links. */
const SHUTDOWN_DETACH_TIMEOUT_MS = 250;
/** How long it waits to hear that the other gateways were stopped at the same moment. */
const SUCCESSOR_NOTICE_MS = 250;

interface StoppingConnection extends Pick<Transport, "remote"> {
  readonly hasConsumers: boolean;
  endCredit(): void;
  /** Holds the output back until the close. */
  holdOutput(): void;
  /** Whether no request is in progress. */
  isIdle(): boolean;
}

/**
 * Waits first for the client's jobs, which would otherwise be repeated or lost. Then the outcomes of its messages
 * and the answers to its requests are sent together with the close, so that it sends nothing after them: Microsoft's
 * clients wait a minute for an outcome that was lost with the connection, and then resend the message.
 */
export async function settle(
  engine: Engine,
  nodes: ConnectionNodes | undefined,
  awaitJobs: AwaitJobs,
  connection: StoppingConnection,
): Promise<void> {
  const { remote, hasConsumers } = connection;
  const senders = sendersOf(engine);
  connection.endCredit();
  nodes?.stop?.();
  const areFinished = (): boolean => engine.closed || !hasJobs(engine, nodes);
  // The address's other connections wait for these jobs, even if this one does not wait for theirs.
  const together = awaitJobs({ remote, hasConsumers, areFinished });
  if (nodes?.stopsAlone === true)
    await Promise.all([awaitJobs({ hasConsumers: true, areFinished }), atMost(SUCCESSOR_NOTICE_MS, together)]);
  // The other gateways may have begun to stop meanwhile.
  if (nodes?.stopsAlone !== true) await together;
  engine.stopReserving();
  nodes?.leave?.();
  // Microsoft's SDKs end a link's session after the link, and the SDK for JavaScript waits a minute if the connection's
  // close arrives before the answer.
  const isEnding = ({ detached, unsettled, session }: Link): boolean =>
    detached && !session.ended && (unsettled > 0 || session.links.length === 0);
  await atMostUntil(SHUTDOWN_DETACH_TIMEOUT_MS, () => engine.closed || !senders.some(isEnding));
  connection.holdOutput();
  const isAnswered = (): boolean => engine.unsettled === 0 && !engine.owesReserved && connection.isIdle();
  await atMostUntil(SHUTDOWN_STORE_TIMEOUT_MS, () => isAnswered() || engine.closed);
}

function sendersOf({ sessions }: Engine): readonly Link[] {
  return sessions.flatMap(({ links }) => links.filter(({ role }) => !role));
}

function hasJobs(engine: Engine, nodes: ConnectionNodes | undefined): boolean {
  const isBusy = ({ context, unsettled }: Link): boolean =>
    (context as OutgoingLink | undefined)?.hasJobs ?? unsettled > 0;
  return engine.owesReserved || nodes?.hasJobs === true || sendersOf(engine).some(isBusy);
}

/**
 * Replaces a stream's leader whose own copy has lost its tail. A replicated stream confirms a message once it is in the
 * Raft log, and flushes it later. If that fails, nats-server lowers the copy's last sequence, logs nothing, and leads
 * on until the next write (`flushLoop` in its filestore.go). The other servers still have the message.
 */

import type { StreamInfo } from "../api/answers.ts";
import { isUnanswered } from "../api/errors.ts";
import { moveConsumerLeaders, moveLeaderTo, successorOf } from "../api/leaders.ts";
import type { Requests } from "../api/requests.ts";
import type { Log } from "../log.ts";

/**
 * Acts only if the leader lacks a sequence that was seen during its own term. After a power cut or a restore, the term
 * is younger.
 * @param seen that sequence, and when it was seen, by `performance.now()`
 */
export async function replaceShrunkLeader(
  requests: Requests,
  stream: string,
  seen: { readonly sequence: number; readonly at: number },
  log: Log,
): Promise<void> {
  const ageMs = performance.now() - seen.at;
  const info = await requests.read<StreamInfo>(`STREAM.INFO.${stream}`);
  const { leader = "", leader_since: since = "" } = info.cluster ?? {};
  const isSameTerm = Date.parse(info.ts ?? "") - Date.parse(since) > ageMs;
  if (!isSameTerm || info.state.last_seq >= seen.sequence) return;
  const successor = successorOf(info, [leader]);
  if (successor === undefined) return;
  try {
    await moveLeaderTo(requests, stream, successor);
  } catch (error) {
    // The leader may have stepped down without an answer in time, and the replacement is not repeated.
    if (!isUnanswered(error)) throw error;
  }
  log.error(
    { stream, server: leader },
    `the NATS server ${leader} has failed to write its copy of the stream ${stream}, and ${successor} takes over: check the disk of ${leader}, and restart it`,
  );
  // A consumer's leader delivers from its own server's copy.
  await moveConsumerLeaders(requests, stream, successor);
}

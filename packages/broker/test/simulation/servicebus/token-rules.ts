// The token of a lock that has ended must not affect the message or its next holder. A name begins with its fault in
// planted.ts.
import { ok } from "node:assert";
import { LOCK_LOST } from "../../../../servicebus/src/queue/locks.ts";
import { NATS_TIMEOUT_MS } from "../nats/link.ts";
import { sleep } from "../time.ts";
import { OUTCOMES, QUOTA_EXCEEDED } from "./actors.ts";
import { Client } from "./client.ts";
import { failureOf, LEASE_END_MS, LOCK_MS, lockAt, prepare } from "./prepare.ts";

/** The only gateway stops after its client has left, which returns the message without a record. */
async function endLockByLastStop() {
  const { site, gateways, client } = await prepare(1);
  const ended = await lockAt(client);
  client.close();
  await sleep(100);
  await site.stop(gateways[0]);
  return { site, ended };
}

export const TOKEN_RULES: Readonly<Record<string, () => Promise<void>>> = {
  // The next holder's gateway crashes, so that no gateway can say who holds the message. The earlier token is presented
  // first, and only the record of the second delivery shows that it is void.
  "token-revived: a token from before the last gateway's stop does not take the next holder's lock": async () => {
    const { site, ended } = await endLockByLastStop();
    const [crashing, surviving] = [await site.start(), await site.start()];
    const lock = await lockAt(await Client.connect(crashing));
    site.crash(crashing);
    await sleep(LEASE_END_MS);
    const client = await Client.connect(surviving);
    ok((await failureOf(ended.renew(client))) === LOCK_LOST, "a lock has one holder: the earlier token was renewed");
    await lock.settle(client, "completed");
  },

  // An adoption of the earlier token reads that the message has no record. Before that answer arrives, the same gateway
  // stores a record for the next holder. The holder's abandon has to replace that record, so the gateway must still
  // know of it.
  "record-forgotten: a failed adoption does not hide the record of the next holder": async () => {
    const { site, ended } = await endLockByLastStop();
    const gateway = await site.start();
    const [former, holder] = [await Client.connect(gateway), await Client.connect(gateway)];
    await holder.receiver("jobs");
    const recordIsRead = site.nats.delayAnswer(({ data }) => /"last_by_subj":"[^"]*\.jobs\.r\./.test(`${data}`), 500);
    const adoption = failureOf(ended.renew(former));
    await recordIsRead;
    const lock = await lockAt(holder);
    // The adoption's next step is slow too, because its second attempt would read the record again.
    await site.nats.delayAnswer(({ data }) => data.includes(".$voided."), 500);
    await holder.settle(lock.delivery, OUTCOMES.abandoned);
    ok((await adoption) === LOCK_LOST, "a lock has one holder: the earlier token was renewed");
  },

  // A restart of NATS ends a lock, and full storage takes no record that would void its token. During a later outage,
  // the asking gateway notes the next holder's gateway as silent, and both lose their leases. The asking one reconnects
  // first, and must wait for the other again before it adopts the token.
  "silence-kept: a token that a restart of NATS has voided is not adopted beside a reconnecting gateway": async () => {
    const { site, gateways, client } = await prepare(2);
    const [asking, holding] = gateways;
    const ended = await lockAt(client);
    site.exhaustReserve();
    await site.restartNats(50);
    const holder = await Client.connect(holding);
    const lock = await lockAt(holder, 2 * LOCK_MS);
    asking.core.link.disconnect(8_000);
    holding.core.link.disconnect(9_000);
    void failureOf(ended.renew(await Client.connect(asking)));
    await sleep(8_200);
    const failure = await failureOf(ended.settle(client, "completed"));
    ok(failure !== undefined, "a lock has one holder: the earlier token has completed the message");
    await lock.renew(holder);
  },

  // Full storage refuses an abandon, and the write that voids its token is lost. The gateway answers and crashes. If
  // that answer was the refusal, a client that ignores it goes on to complete the message through another gateway.
  "refusal-early: a refusal is not answered before the other gateways can know that its token is void": async () => {
    const { site, gateways, client } = await prepare(2, { LockDuration: "PT1M" });
    const [refusing, other] = gateways;
    const lock = await lockAt(client);
    site.exhaustReserve();
    await sleep(100);
    site.nats.loses = ({ subject }) => subject.includes(".$voided.");
    const answer = await failureOf(client.settle(lock.delivery, OUTCOMES.abandoned, 2 * NATS_TIMEOUT_MS));
    ok(answer !== undefined, "the storage had room for the abandon");
    const isRefused = answer === QUOTA_EXCEEDED;
    site.crash(refusing);
    await sleep(LEASE_END_MS);
    const isCompleted = (await failureOf(lock.settle(await Client.connect(other), "completed"))) === undefined;
    ok(!(isRefused && isCompleted), "a refusal ends its lock: the message was completed after its refusal");
  },
};

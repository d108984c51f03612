// Races of a lock that moves to another gateway. A name with a colon begins with its fault in planted.ts.
import { sleep, time } from "../time.ts";
import { Client } from "./client.ts";
import { JOB, LEASE_END_MS, LOCK_MS, lockAt, prepare } from "./prepare.ts";

/** A gateway misses a lock's settlement while it is cut off, and still has that lock when the next one has to move. */
async function adoptBesideOutdatedHolder(adopter: "outdated" | "third") {
  const { site, gateways, client: first } = await prepare(3, { LockDuration: "PT1M" });
  const [outdated, crashing, third] = gateways;
  const second = await Client.connect(crashing);
  const abandoned = await lockAt(first);
  outdated.core.link.disconnect(10_000);
  await sleep(5_000);
  await abandoned.settle(second, "abandoned");
  const lock = await lockAt(second);
  await sleep(8_000);
  await site.crash(crashing);
  await sleep(5_000);
  const client = await Client.connect({ outdated, third }[adopter]);
  await lock.renew(client);
  // The outdated lock expires meanwhile.
  await sleep(50_000);
  await lock.settle(client, "completed");
}

export const ADOPTION_RULES: Readonly<Record<string, () => Promise<void>>> = {
  "a lock moves to a gateway that still has an earlier one": () => adoptBesideOutdatedHolder("outdated"),

  "a lock moves although another gateway still has an earlier one": () => adoptBesideOutdatedHolder("third"),

  // The first gateway is cut off, the second adopts the lock, and the first returns before its own copy of the lock
  // expires. Only the stored lease tells it not to dead-letter the message then.
  "adoption-unstored: a returning gateway leaves a moved lock alone": async () => {
    const { gateways, client } = await prepare(2, { MaxDeliveryCount: 1 });
    const [returning, adopting] = gateways;
    const lock = await lockAt(client);
    returning.core.link.disconnect(15_000);
    await sleep(LEASE_END_MS);
    const next = await Client.connect(adopting);
    await lock.renew(next);
    await sleep(lock.receivedAt + LOCK_MS + 2_000 - time.now);
    await lock.settle(next, "completed");
  },

  // The first gateway hears nothing from NATS, and loses its lease. Its lock expires, and its request finds no lease of
  // the lock. The second gateway has waited for it in vain, adopts the lock and confirms the renewal. Only then does
  // the first one get its outdated answer, on which it must not count the delivery as failed.
  "expiry-unleased: a gateway without a lease does not end a lock that another one is adopting": async () => {
    const { site, gateways, client } = await prepare(2);
    const [deaf, adopting] = gateways;
    const lock = await lockAt(client);
    const next = await Client.connect(adopting);
    site.refuseLease(deaf);
    site.holdBack(deaf, LOCK_MS + 1_000);
    // The question to the silent gateway takes 2.5 seconds.
    await sleep(LOCK_MS - 2_000);
    await lock.renew(next);
    await sleep(2_000);
    site.refuseLease(undefined);
    await sleep(5_000);
    await lock.renew(next);
  },

  // The lock's gateway stops. A second one begins to adopt the lock for a renewal, which keeps the others off. While
  // it waits for NATS, a third one gets the completion and asks who has the lock.
  "adoption-unawaited: a lock that one gateway is still adopting can be settled through another": async () => {
    const { site, gateways, client } = await prepare(3);
    const [stopping, adopting, settling] = gateways;
    const lock = await lockAt(client);
    const [renewer, settler] = [await Client.connect(adopting), await Client.connect(settling)];
    await site.stop(stopping);
    const leaseIsStored = site.nats.delayAnswer(({ subject }) => subject.includes(".jobs.k."), 800);
    // The completion may overtake the rest of the renewal, which then fails.
    lock.renew(renewer).catch(() => undefined);
    await leaseIsStored;
    await lock.settle(settler, "completed");
  },

  // The lock moves to a second gateway, which crashes. The first gateway's own copy expires, and it adopts the lock for
  // the next renewal. The delivery on the client's link still refers to the expired copy.
  "commit-outdated: a transaction settles a lock that its gateway has adopted anew": async () => {
    const { site, gateways, client } = await prepare(2);
    const [home, crashing] = gateways;
    const lock = await lockAt(client);
    home.core.link.disconnect(12_000);
    await sleep(LEASE_END_MS);
    await lock.renew(await Client.connect(crashing));
    site.crash(crashing);
    await sleep(lock.receivedAt + LOCK_MS + 1_000 - time.now);
    await lock.renew(client);
    await client.completeAndSend(lock.delivery, "results", JOB);
  },

  // The message expires while it is locked, and its gateway crashes. The next gateway finds no holder, but must not
  // dead-letter the message before the lock has ended.
  "crash-forgotten: a lock outlasts the crash of the only gateway": async () => {
    const expiry = { DefaultMessageTimeToLive: "PT8S", DeadLetteringOnMessageExpiration: true };
    const { site, gateways, client } = await prepare(1, expiry);
    const lock = await lockAt(client);
    site.crash(gateways[0]);
    await sleep(LEASE_END_MS);
    const next = await Client.connect(await site.start());
    await sleep(lock.receivedAt + LOCK_MS - 2_000 - time.now);
    await lock.settle(next, "completed");
  },
};

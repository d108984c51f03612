// The model's stream and bucket and those of a real nats-server get the same random steps, and must give the same
// answers.

import { randomOf } from "@amqp/harness/random.ts";
import { type Bucket, openBucket } from "@amqp/topology";
import { expect, it, onTestFinished } from "vitest";
import type { JetStream, TrimmedStream } from "../../../../core/src/ports/jetstream.ts";
import { Site } from "../../../../core/test/queue/site.ts";
import { StreamClock } from "../../../../jetstream/src/util/nats-time.ts";
import { jetstreamOf } from "./jetstream.ts";
import type { Link } from "./link.ts";
import { bucketOf } from "./peers.ts";
import { Nats } from "./server.ts";

const SUBJECTS = ["amqp.x.a", "amqp.x.b", "amqp.x.a.b", "amqp.y.a"];
const FILTERS = [...SUBJECTS, "amqp.x.*", "amqp.x.>", "amqp.*.a", "amqp.none"];
const atOnce = async (work: () => unknown) => work();
const connection = { read: atOnce, write: atOnce };
// Cast: the model stands for both connections of a link.
const link = { publishing: connection, delivering: connection, clock: new StreamClock() } as unknown as Link;
const leased = () => undefined;

async function openSite() {
  const site = await Site.open();
  onTestFinished(() => site.close());
  return site;
}

it.for([1, 2])("writes, deletions and searches of the stream agree with nats-server: seed %i", async (seed) => {
  const [site, model, random] = [await openSite(), new Nats(1), randomOf(seed, "stream")];
  for (let step = 0; step < 60; step++) {
    const [subject, filter] = [random.pick(SUBJECTS), random.pick(FILTERS)];
    const at = random.integer(1, Math.max(1, model.last));
    const action =
      step < 5 ? "publish" : random.pick(["publish", "publish", "first", "trim", "purge", "remove"] as const);
    const message = { subject, properties: new Uint8Array(2), body: [], first: action === "first" };
    const answers = async (stream: JetStream & TrimmedStream) => {
      const outcome = await {
        publish: () => stream.publishAll([message, message]),
        first: () => stream.publishAll([message]),
        trim: () => stream.trim(at, leased),
        purge: () => stream.purge(filter, at + 1, leased),
        remove: () => stream.remove([at], leased),
      }[action]();
      const { messages, firstSequence, lastSequence, subjects } = await stream.streamState();
      return {
        outcome,
        state: { messages, firstSequence, lastSequence, subjects },
        count: await stream.count([filter], at),
        list: (await stream.list([filter], at, 3)).map(({ sequence }) => sequence),
        next: await stream.nextAbove(filter, at),
        last: (await stream.lastOn(filter))?.sequence,
        subject: (await stream.readMessage(at))?.subject,
        subjects: (await stream.subjectsOn(filter)).toSorted(),
      };
    };
    expect(await answers(jetstreamOf(model, link)), `step ${step}: ${action}`).toEqual(await answers(site.js));
  }
});

it("conditional writes to the bucket agree with nats-server", async () => {
  const real = await openBucket(await (await openSite()).connect());
  const [model, random] = [new Nats(1), randomOf(1, "bucket")];
  model.revision = await real.lastRevision();
  for (let step = 0; step < 100; step++) {
    const [key, value] = [random.pick(["k.a", "k.b"]), Buffer.from(`${step}`)];
    const revision = Math.max(1, model.revision - random.integer(0, 2));
    const action = random.pick(["create", "update", "remove"] as const);
    const answers = async (bucket: Bucket) => {
      const outcome = await {
        create: () => bucket.create(key, value),
        update: () => bucket.update(key, value, revision),
        remove: () => bucket.remove(key, revision),
      }[action]();
      const stored = (await bucket.read(key)).value;
      return [outcome, stored && `${Buffer.from(stored)}`, await bucket.lastRevision()];
    };
    expect(await answers(bucketOf(model, link)), `step ${step}: ${action}`).toEqual(await answers(real));
  }
});

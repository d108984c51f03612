// What others notice of the deletion of a full queue: the longest that a publish waits for its confirm, beside other
// queues.
import amqp, { type ConfirmChannel } from "amqplib";
import { type Finding, median, type OwnRow } from "../row.ts";
import { startOurs } from "../targets.ts";

const MESSAGES = 50_000;
const OTHERS = 100;
const MUST_MS = 50;
/** How long is looked before the deletion, and after it: its aftermath counts too. */
const WATCHED_MS = 2_000;

export const DELETION: OwnRow = {
  name: `longest publish while a queue of ${MESSAGES} messages is deleted beside ${OTHERS} others`,
  must: `at most ${MUST_MS} ms`,
  measure: async (load, { rounds }): Promise<Finding> => {
    const target = await startOurs();
    const connection = await amqp.connect(target.gateway.url);
    try {
      const channel = await connection.createChannel();
      const publisher = await connection.createConfirmChannel();
      await load.run(`-m declare -x -n ${OTHERS} -q other -t 0`, target);
      await publisher.assertQueue("stays");
      const longest: { before: number; during: number; deletion: number }[] = [];
      for (let round = 0; round < rounds; round++) {
        await load.run(`-m pub -x -d -w 1000 -s 1024 -n ${MESSAGES} -q full`, target);
        const before = await longestBeside(publisher, () => pause(WATCHED_MS));
        let deletion = 0;
        const during = await longestBeside(publisher, async () => {
          const began = performance.now();
          await channel.deleteQueue("full");
          deletion = performance.now() - began;
          await pause(WATCHED_MS);
        });
        longest.push({ before, during, deletion });
      }
      const during = median(longest.map((each) => each.during));
      return {
        lines: longest.map(
          (each) =>
            `${each.during.toFixed(0)} ms (${each.before.toFixed(0)} ms before it); deleted in ${each.deletion.toFixed(0)} ms`,
        ),
        met: during <= MUST_MS,
      };
    } finally {
      await connection.close();
      await target.stop();
    }
  },
};

/** Publishes one by one while the work lasts; the longest wait for a confirm, milliseconds. */
async function longestBeside(publisher: ConfirmChannel, work: () => Promise<void>): Promise<number> {
  let isDone = false;
  const working = work().finally(() => {
    isDone = true;
  });
  let longest = 0;
  while (!isDone) {
    const sent = performance.now();
    publisher.sendToQueue("stays", Buffer.alloc(1_024));
    await publisher.waitForConfirms();
    longest = Math.max(longest, performance.now() - sent);
  }
  await working;
  return longest;
}

function pause(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}

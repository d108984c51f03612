// Faults by which a shovel loses or leaks messages.
import type { Faults } from "./fault.ts";

const SHOVELS = "packages/admin/src/shovels";
const WAITING = "e2e/shovels/waiting.test.ts";
const OTHER_BROKER = "e2e/shovels/faults/other-broker.test.ts";
const REPLAYS = "e2e/shovels/replays.test.ts";

export const SHOVEL_FAULTS: Faults = {
  "lapse-stops-the-only-shovel": {
    patches: [[`${SHOVELS}/runner.ts`, "this.#root.inspector.isAlone ? pump?.hasTemporarySource : ", ""]],
    file: "e2e/shovels/faults/event-source-failure.test.ts",
    title: "the only gateway forwards the events that arrived while it had lost its lease",
    failure: "the count of the shovel that was never stopped",
  },
  "lost-lead-ends-a-temporary-queue": {
    patches: [[`${SHOVELS}/runner.ts`, "leads || this.#outlastsLead(pump)", "leads"]],
    file: "e2e/shovels/faults/lost-lead.test.ts",
    title: "and then ends its queue",
    failure: "the former leader's queue",
  },
  "finished-shovel-deletes-its-backlog": {
    patches: [[`${SHOVELS}/own-queues.ts`, "ifEmpty: true", "ifEmpty: false"]],
    file: WAITING,
    title: "its end after 2 deletes none of it",
    failure: "the queue with the other messages",
  },
  "own-queue-expires": {
    patches: [["packages/core/src/policies/effective.ts", "...matched, ...exempt,", "...matched,"]],
    file: WAITING,
    title: "an expiry does not delete that queue",
    failure: "the queue with the waiting messages",
  },
  "fixed-key-empties-the-source": {
    patches: [[`${SHOVELS}/unroutable.ts`, 'routing.hasFixedKey && miss === "key"', "false"]],
    file: WAITING,
    title: "waits in a stream for an exchange here with the fixed key typo",
    failure: "to match object",
  },
  "fixed-key-empties-the-source-into-another-broker": {
    patches: [[`${SHOVELS}/remote.ts`, "routing?.hasFixedKey !== false", "routing === undefined"]],
    file: WAITING,
    title: "waits in a queue for an exchange far with the fixed key typo",
    failure: "to match object",
  },
  "unused-exchange-empties-the-source": {
    patches: [[`${SHOVELS}/unroutable.ts`, "routing.keepsBacklog &&", "false &&"]],
    file: WAITING,
    title: "waits in a queue for an exchange here with the fixed key undefined",
    failure: "to match object",
  },
  "default-exchange-drops-shovelled-messages": {
    patches: [[`${SHOVELS}/unroutable.ts`, "{ mandatory: true } :", "{ mandatory: false } :"]],
    file: WAITING,
    title: "waits for its queue in the default exchange of another virtual host",
    failure: "to match object",
  },
  "crash-exhausts-a-remote-delivery-limit": {
    patches: [[`${SHOVELS}/delivery-limit.ts`, "const MAX_HELD_FAILURES = 2;", "const MAX_HELD_FAILURES = 3;"]],
    file: OTHER_BROKER,
    title: "keeps a blocking message through a crash, with its named exchange",
    failure: "the source after the crash",
  },
  "forged-copy-chooses-an-exchange": {
    patches: [[`${SHOVELS}/signed-copy.ts`, "signer === user", "true"]],
    file: OTHER_BROKER,
    title: "lets no publisher choose an exchange by the header of a copy",
    failure: "the forged message",
  },
  "second-dead-letter-counts-as-echo": {
    patches: [[`${SHOVELS}/events/trail.ts`, 'getField(headers, "x-death") === undefined', "true"]],
    file: REPLAYS,
    title: "lets a replayed job become a dead letter again",
    failure: "the dead letters in the stream",
  },
  "replay-counts-as-echo": {
    patches: [[`${SHOVELS}/events/to-amqp-message.ts`, "if (event.isReplay)", "if (false)"]],
    file: REPLAYS,
    title: "which archives none twice",
    failure: "to deeply equal",
  },
  "shovel-reads-the-gateways-stream": {
    patches: [[`${SHOVELS}/events/streams.ts`, "name === stream.name", "false"]],
    file: REPLAYS,
    title: "may not read KV_amqp, which belongs to the gateway",
    failure: "to match object",
  },
  "encoded-properties-steer-the-broker": {
    patches: [
      ["packages/protocols/src/message/listed-headers.ts", "([name]) => !RESERVED_NAME.test(name)", "() => true"],
    ],
    file: REPLAYS,
    title: "but nothing that steers",
    failure: "to match object",
  },
};

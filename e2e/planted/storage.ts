// Faults that let full, damaged or restored storage lose or show data again.
import type { Faults } from "./fault.ts";

const SAFE_START = "e2e/security/safe-start.test.ts";
const STARTED = "the gateway serves where it was expected to refuse";
const AFTER_FEED = "e2e/storage/power-cut-after-feed.test.ts";

export const STORAGE_FAULTS: Faults = {
  "reservations-refuse-results": {
    patches: [["packages/servicebus/src/nats/admission.ts", "if (wanted >= share) return false;", "return false;"]],
    file: "e2e/servicebus/faults/exceeded-reservations.test.ts",
    title: "results fit after an operator has moved the dead letters back",
    failure: "the stream is full",
  },
  "trim-precedes-fed-sync": {
    patches: [
      [
        "packages/core/src/nats/jetstream.ts",
        "await this.#options.syncFedStreams?.();\n    await this.stream.purge({ below",
        "await this.stream.purge({ below",
      ],
    ],
    file: "packages/core/test/nats/failed-syncs.test.ts",
    title: "a trim deletes nothing if the sync of the fed streams fails",
    failure: "instead of rejecting",
  },
  "outlet-stays-ahead-of-fed-stream": {
    patches: [["packages/embedded-nats/src/disk/consumer-states.ts", "afterPowerCut && feedsStream(folder)", "false"]],
    file: AFTER_FEED,
    title: "a power cut sets a saved outlet back to what its stream has synced",
    failure: "to be 200",
  },
  "mirrors-unsynced": {
    patches: [["packages/embedded-nats/src/disk/fed-streams.ts", " || mirror !== undefined", ""]],
    file: AFTER_FEED,
    title: "sources and mirrors copied some seconds ago",
    failure: "MIRROR: expected",
  },
  "unlimited-storage-starts": {
    patches: [["apps/gateway/src/boot/storage-limit.ts", "allowsUnlimitedStorage !== true", "false"]],
    file: SAFE_START,
    title: "gives the stream's limit to Service Bus too",
    failure: STARTED,
  },
  "subscribing-stranger-unnoticed": {
    patches: [["apps/gateway/src/nats/stranger.ts", "connection.subscribe(subject, { callback });", ";"]],
    file: SAFE_START,
    title: "a default user that may only subscribe",
    failure: STARTED,
  },
  "import-stores-hashes-on-open-server": {
    patches: [["apps/gateway/src/cli/program.ts", "definitions.users.length > 0", "false"]],
    file: SAFE_START,
    title: "no command stores a password hash on an open server",
    failure: "definitions import",
  },
  "restarted-server-not-compared": {
    patches: [["packages/core/src/nats/provision/replica-watch.ts", "this.#compared = new Set();", ""]],
    file: "e2e/cluster/damaged-replica.test.ts",
    title: "of the message stream, until its server is stopped",
    failure: "expected [] to deeply equal",
  },
  "restored-copies-differ-in-identity": {
    patches: [["packages/jetstream/src/stream/identity.ts", "created === undefined ?", "true ?"]],
    file: "e2e/cluster/restored.test.ts",
    title: "also on a replaced volume",
    failure: "to deeply equal []",
  },
  "backup-forgets-discards": {
    patches: [["packages/admin/src/backup/consumer-states.ts", "const held = hasHoles ?", "const held = false ?"]],
    file: "e2e/cli/backup.test.ts",
    title: "a restore brings no discarded message back, with {}",
    failure: "quorum: expected",
  },
};

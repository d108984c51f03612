// Faults in syncing to disk, and in the recovery from a power cut.
import type { Faults } from "./fault.ts";

export const SYNC_FAULTS: Faults = {
  "confirm-precedes-sync": {
    patches: [
      [
        "packages/jetstream/src/publish/publisher.ts",
        "if (synced === undefined) this.#answer",
        "if (true) this.#answer",
      ],
    ],
    file: "packages/protocols/test/nats/persistence.test.ts",
    title: "answers a persistent message after the sync, and a transient one at once",
    failure: "to deeply equal [ [ 2, 'stored' ] ]",
  },
  "failed-sync-confirms": {
    patches: [
      [
        "packages/jetstream/src/publish/publisher.ts",
        'this.#synced(publishes, "unknown")',
        'this.#synced(publishes, "stored")',
      ],
    ],
    file: "packages/protocols/test/nats/persistence.test.ts",
    title: "answers a persistent message after the sync, and a transient one at once",
    failure: "expected [ 'stored', 'stored' ]",
  },
  "commit-unsynced": {
    patches: [["packages/jetstream/src/stream/writer.ts", 'result.outcome !== "stored" || sync === undefined', "true"]],
    file: "packages/core/test/nats/failed-syncs.test.ts",
    title: "a transaction is not confirmed if the sync of its stream fails",
    failure: "expected 'stored' to be 'unknown'",
  },
  "servicebus-send-precedes-sync": {
    patches: [
      ["packages/servicebus/src/nats/writer.ts", "await this.#options.sync?.()", "void this.#options.sync?.()"],
    ],
    file: "packages/servicebus/test/failed-syncs.test.ts",
    title: "a batch is not confirmed if the sync fails",
    failure: "instead of rejecting",
  },
  "dead-letter-counts-as-transient": {
    patches: [["packages/core/src/nats/persistence.ts", "if (routed?.isDeadLetter === true) return false;", ""]],
    file: "packages/core/test/nats/failed-syncs.test.ts",
    title: "a dead letter without a delivery mode is not confirmed if the sync of its stream fails",
    failure: "expected 'stored' to be 'unknown'",
  },
  "tenant-declarations-unsynced": {
    patches: [
      [
        "packages/core/src/nats/persistence.ts",
        "withSyncedWrites(bucket.within(prefix), sync)",
        "bucket.within(prefix)",
      ],
    ],
    file: "packages/core/test/nats/failed-syncs.test.ts",
    title: "a declaration in a tenant's part of the bucket is not confirmed if the sync fails",
    failure: "instead of rejecting",
  },
  "side-streams-unsynced": {
    patches: [
      [
        "packages/core/src/nats/side/writer.ts",
        "sync: syncOf({ ...options, stream: stream.name }),",
        "sync: undefined,",
      ],
    ],
    file: "packages/core/test/nats/failed-syncs.test.ts",
    title: "a stream queue's message is not confirmed if the sync of its stream fails",
    failure: "expected 'stored' to be 'unknown'",
  },
  "running-sync-covers-later-write": {
    patches: [
      [
        "packages/embedded-nats/src/disk/confirm-sync.ts",
        "this.#next = undefined;\n      return this.#stream.syncMessages();",
        "return this.#stream.syncMessages().finally(() => { this.#next = undefined; });",
      ],
    ],
    file: "packages/embedded-nats/test/blocks.test.ts",
    title: "that is already running does not confirm a later write",
    failure: "instead of rejecting",
  },
  "nats-clients-bypass-sync": {
    patches: [
      [
        "packages/embedded-nats/src/server/relay.ts",
        "pipeline(server, holdConfirms(sync), client,",
        "pipeline(server, client,",
      ],
    ],
    file: "e2e/storage/power-cut-after-nats-confirm.test.ts",
    title: "the PubAcks of publishes, keys, counters and an atomic batch",
    failure: "to be 50",
  },
  "recovery-keeps-half-a-transaction": {
    patches: [
      [
        "packages/embedded-nats/src/disk/recovery.ts",
        "droppedMessages: dropPartialBatch(folder)",
        "droppedMessages: 0",
      ],
    ],
    file: "packages/embedded-nats/test/disk.test.ts",
    title: "keeps whole batches and no part of one, wherever a power cut ends the block",
    failure: "Property failed",
  },
  "restore-unsynced": {
    patches: [
      [
        "apps/gateway/src/cli/transfer/backup.ts",
        "if (place.dataDir !== undefined) await flushTree(place.dataDir);",
        "",
      ],
    ],
    file: "e2e/storage/power-cut-after-move.test.ts",
    title: "keeps a backup and a restored store once their commands have reported success",
    failure: "no queue 'saved'",
  },
};

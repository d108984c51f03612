/** The settings of the streams and their storage. */

// Makes the declarations import `Keep` from the broker instead of @amqp/core, which is no dependency of the gateway.
import type {} from "@amqp/broker";
import { group } from "./setting.ts";
import { bytes, choice, integer, SWITCH, TIME_OR_SIZE } from "./setting-types.ts";

export const STORAGE_SETTINGS = group("Storage", {
  dataDir: {
    env: "AMQP_DATA_DIR",
    flag: "--data-dir",
    value: "DIRECTORY",
    isBasic: true,
    about: "directory where the embedded nats-server stores its data; default: a per-user directory",
  },
  sync: {
    env: "AMQP_SYNC",
    flag: "--sync",
    value: "WHEN",
    type: choice("confirm", "always", "interval"),
    about:
      "when the embedded store is synced to disk: confirm (before a persistent message is confirmed; the default), always (at every write) or interval (every two minutes); with NATS_URL, choose always if that server has sync_interval: always, so that publishes share its syncs",
  },
  streamReplicas: {
    env: "AMQP_STREAM_REPLICAS",
    flag: "--stream-replicas",
    value: "1-5",
    type: integer(1, 5),
    about:
      "replicas of the streams and the bucket; new ones get 3 if NATS allows it, or else 1; the replica count of existing ones is only ever raised",
  },
  streamMaxBytes: {
    env: "AMQP_STREAM_MAX_BYTES",
    flag: "--stream-max-bytes",
    value: "BYTES",
    type: bytes(),
    about: "maximum size of each stream; default: the account's storage, or the embedded server's disk",
  },
  streamKeep: {
    env: "AMQP_STREAM_KEEP",
    flag: "--stream-keep",
    value: "TIME|SIZE",
    type: TIME_OR_SIZE,
    about:
      "how long, or up to which size, messages are kept for NATS applications after no queue needs them: 30m, 12h, 7d, 500MiB, 20GiB; default: not at all",
  },
  streamPerVhost: {
    env: "AMQP_STREAM_PER_VHOST",
    flag: "--stream-per-vhost",
    fallback: "0",
    type: SWITCH,
    about: "1 gives each new virtual host, tenant and Service Bus namespace a stream of its own",
  },
  streamsFile: {
    env: "AMQP_STREAMS_FILE",
    flag: "--streams-file",
    value: "FILE",
    about:
      "JSON file with the size limits, replicas and placement tags of the streams of AMQP_STREAM_PER_VHOST (docs/operators/virtual-hosts.md)",
  },
});

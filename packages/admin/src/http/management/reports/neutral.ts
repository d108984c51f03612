/**
 * Neutral values for the fields of RabbitMQ's answers that describe Erlang or its storage engine. Typed clients refuse
 * an answer without them. A figure about messages or traffic does not belong here: a monitor would believe its zero.
 */

/** Counters that stay at zero, each with its rate. */
function idle(...names: readonly string[]): object {
  return Object.fromEntries(names.flatMap((name) => [[name, 0] as const, [`${name}_details`, { rate: 0 }]]));
}

const VERSIONS = {
  erlang_version: "0.0",
  erlang_full_version: `Node.js ${process.versions.node}`,
  crypto_lib_version: `OpenSSL ${process.versions.openssl}`,
};

export const ERLANG_PROCESS: object = {
  ...idle("reductions"),
  garbage_collection: { fullsweep_after: 0, max_heap_size: 0, min_bin_vheap_size: 0, min_heap_size: 0, minor_gcs: 0 },
};

export const ERLANG_QUEUE: object = { ...idle("reductions"), memory: 0, internal: false, internal_owner: false };

export const ERLANG_OVERVIEW: object = { ...VERSIONS, cluster_tags: {}, node_tags: {}, statistics_db_event_queue: 0 };

export const ERLANG_NODE: object = {
  ...VERSIONS,
  ...idle("sockets_used", "proc_used", "gc_num", "gc_bytes_reclaimed", "context_switches", "io_reopen_count"),
  ...idle(...["read", "write", "sync", "seek"].flatMap((verb) => [`io_${verb}_count`, `io_${verb}_avg_time`])),
  ...idle("io_read_bytes", "io_write_bytes", "mnesia_ram_tx_count", "mnesia_disk_tx_count"),
  ...idle("msg_store_read_count", "msg_store_write_count", "queue_index_read_count", "queue_index_write_count"),
  // Monitors divide by the total of processes.
  ...{ proc_total: 1_048_576, sockets_total: 0, run_queue: 0, processors: 1, net_ticktime: 0, db_dir: "" },
  ...{ applications: [], enabled_plugins: [], exchange_types: [], auth_mechanisms: [], contexts: [] },
  ...{ log_files: [], config_files: [], cluster_links: [], ra_open_file_metrics: {}, metrics_gc_queue_length: {} },
};

const MEMORY_KINDS =
  `connection_readers connection_writers connection_channels connection_other queue_procs quorum_queue_procs
  quorum_queue_dlx_procs stream_queue_procs stream_queue_replica_reader_procs stream_queue_coordinator_procs plugins metadata_store
  other_proc metrics mgmt_db mnesia quorum_ets metadata_store_ets other_ets binary msg_index code atom allocated_unused
  reserved_unallocated`.split(/\s+/);

/** A node's memory by use. None of it is Erlang's, so all is `other_system`. */
export function erlangMemory(rss: number): object {
  const unused = Object.fromEntries(MEMORY_KINDS.map((kind) => [kind, 0]));
  return { ...unused, other_system: rss, strategy: "rss", total: { erlang: rss, rss, allocated: rss } };
}

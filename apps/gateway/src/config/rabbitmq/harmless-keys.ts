/**
 * The row of the table in restrictions.ts for settings that have no effect here. A key belongs here only if ignoring it
 * can neither admit somebody nor lose a message. The keys of peers.ts and risky-keys.ts are exceptions from the
 * families below.
 *
 * The names come from RabbitMQ's schema files and defaults since 3.6, as terms.ts translates them. A name includes the
 * keys below it.
 */

const NAMES: readonly string[] = [
  // Erlang's runtime, RabbitMQ's libraries, and its clients for outgoing connections
  "kernel stdlib sasl os_mon mnesia lager logger syslog sysmon_handler ra aten khepri osiris seshat ranch jose crypto inets vm_args",
  "amqp_client amqp10_client credentials_obfuscation rabbit_common rabbitmq_prelaunch ssl.(bypass_pem_cache|session_*|ssl_pem_cache_clean)",
  // Plugins whose ports are not opened, or whose functions admit no client
  "rabbitmq_(web_)?(mqtt|stomp)* rabbitmq_(stream|shovel|peer_discovery)* rabbitmq_*federation* rabbitmq_*_exchange autocluster",
  "rabbitmq_(management_agent|tracing|top|sharding|aws|clusterer|message_timestamp|message_deduplication)",
  "rabbitmq_amqp1_0.(protocol_strict_mode|convert_*)",
  // Backends that count only if auth_backends names them
  "rabbitmq_auth_backend_(ldap|http|cache|amqp|ip_range)",
  // Logs, statistics and names
  "log log_(levels|root) summarize_* ignore_supervisor2_* core_metrics_* lager_* error_logger sasl_error_logger trace_vhosts collect_statistics* track_* tracking_* reverse_dns_lookups",
  "server_properties product_* motd_file license_line node_tags",
  // Memory, disks and queues
  "vm_memory_* total_memory_* memory_monitor_interval disk_* background_gc_* *_gc_threshold *_gc_run_operation_threshold hipe_*",
  "msg_store_* queue_* classic_queue* quorum_* stream_* lazy_queue_* backing_queue_module fhc_* file_handles_* dead_letter_worker_*",
  "credit_flow_* default_consumer_prefetch *_exchange_enabled (incoming_)?message_interceptors",
  "session_min_heap_size amqqueue_* min_wal_* default_quorum_* definition_import_work_pool_size",
  // The tuning of clusters, and upgrades
  "cluster_(?!formation)* cluster_formation.(?!classic_config)* mirroring_* slave_wait_timeout mnesia_* khepri_* raft_* delegate_count default_worker_pool_size net_ticktime",
  "vhost_(restart_strategy|process_*) *feature_flags* deprecated_features halt_on_upgrade_failure",
  "enabled_plugins_file plugins_(expand_)?dir autoheal_* member_placement_module windows_service_config",
  // Sockets, timeouts and flow control
  "num_(tcp|ssl)_acceptors num_conns_sups tcp_listen_options.(?!ip$|ifaddr$|bind_to_device$|netns$)* ssl_(apps|handshake_timeout|allow_poodle_attack) initial_frame_max",
  "listeners.startup_delay sole_connection",
  "channel_(operation_timeout|*_interval|interceptor_priorities) consumer_disconnected_timeout",
  "max_(link_credit|queue_credit|incoming_window)",
  // The storage of secrets, and the import of definitions. An encrypted value has an unknown form.
  "password_hashing_module config_entry_decoder credentials_obfuscation_* definitions.(hashing*|use_hashing|ssl_options)",
  "ssl_options.crl_sources",
  // The HTTP servers. The page sets its own headers, and answers no other origin.
  "(management|prometheus).(tcp|ssl|listener).(cowboy_opts|protocol_opts|backlog|max_connections|num_acceptors) http_dispatch.access_log_dir",
  "management.(rates_mode|sample_retention_policies|http_log_dir|*_cache_multiplier|process_stats_gc_timeout|stats_event_max_backlog)",
  "management.(disable_management_stats|enable_queue_totals|delegate_count|max_http_body_size|redirect_old_port)",
  "management.(cors_*|content_security_policy|headers|hide_http_allow_header|publish_timeout|enable_uaa|uaa_*)",
  "management.(require_definition_json_extension|credential_encryption_secret|restrictions.quorum_queue_replica_operations)",
  "prometheus.(path|tcp.port|filter_aggregated_queue_metrics_pattern|collectors|vm_*)",
];

const alternatives: string = NAMES.join(" ").replaceAll(".", "\\.").replaceAll("*", "\\w*").replaceAll(" ", "|");

export const HARMLESS_KEYS: RegExp = new RegExp(`^(${alternatives})(\\.|$)`);

/**
 * Describes the gateway's support for RabbitMQ's plugins and SASL mechanisms. The settings, `rabbitmq-plugins`,
 * `migrate` and the manual read these rows.
 */

export interface PluginRow {
  /**
   * Without `rabbitmq_`. A name also stands for those that continue it after a `_`. The first row that matches counts.
   */
  readonly names: readonly string[];
  /** The gateway has their function, or does not need it. */
  readonly isBuiltIn: boolean;
  /** The advice for a user of these plugins. */
  readonly advice?: string;
}

/**
 * Two `reason`s of the management API that begin as RabbitMQ's do. Nothing else in the response identifies them, and
 * `rabbitmqctl` must recognise them, so they are a wire format.
 */
export const REASONS = {
  notFound: "Not Found",
  notManagementUser: "Not management user: the tag management is missing",
} as const;

export const CLUSTER_REMEDY =
  "give all gateways the same NATS_URL, as deploy/production does (docs/users/from-rabbitmq.md#move-a-cluster), or set AMQP_SINGLE_NODE=1 if this is the only node";

export const RABBITMQ_PLUGINS: readonly PluginRow[] = [
  { names: ["management_exchange"], isBuiltIn: false },
  { names: ["management", "web_dispatch", "prometheus", "amqp1_0", "shovel"], isBuiltIn: true },
  {
    names: ["peer_discovery"],
    isBuiltIn: true,
    advice: "gateways do not discover each other: give all of them the same NATS_URL",
  },
  { names: ["consistent_hash_exchange", "delayed_message_exchange"], isBuiltIn: true },
  {
    names: ["auth_backend_oauth2"],
    isBuiltIn: true,
    advice: "give the gateway the keys auth_backends and auth_oauth2 of your rabbitmq.conf",
  },
  {
    names: ["auth_mechanism_ssl"],
    isBuiltIn: true,
    advice: "give the gateway the keys auth_mechanisms, ssl_options and ssl_cert_login_from of your rabbitmq.conf",
  },
  {
    names: ["trust_store"],
    isBuiltIn: true,
    advice: "give the gateway the trust_store keys of your rabbitmq.conf",
  },
  { names: ["auth_backend"], isBuiltIn: false, advice: "other logins are not available: use stored users or OAuth 2" },
  {
    names: ["federation", "exchange_federation", "queue_federation"],
    isBuiltIn: false,
    advice: "federation is not available: use shovels",
  },
  { names: ["mqtt", "web_mqtt"], isBuiltIn: false, advice: "MQTT is not available" },
  { names: ["stomp", "web_stomp"], isBuiltIn: false, advice: "STOMP is not available" },
  { names: ["stream"], isBuiltIn: false, advice: "the stream protocol is not available: read stream queues over AMQP" },
];

export const SASL_MECHANISMS: readonly string[] = ["PLAIN", "AMQPLAIN", "ANONYMOUS", "EXTERNAL"];

export function findPlugin(plugin: string): PluginRow | undefined {
  return RABBITMQ_PLUGINS.find(({ names }) => names.some((name) => `${plugin}_`.startsWith(`rabbitmq_${name}_`)));
}

export function isBuiltInPlugin(plugin: string): boolean {
  return findPlugin(plugin)?.isBuiltIn === true;
}

/** The file in which `rabbitmqctl join_cluster` leaves its intent for the gateway, which may not be running yet. */
export function joinMarkerOf(controlSocket: string): string {
  return `${controlSocket}.join-cluster`;
}

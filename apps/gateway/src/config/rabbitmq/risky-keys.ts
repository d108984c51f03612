/**
 * RabbitMQ's settings that the gateway does not apply, although they protect messages or limit clients. Each raises a
 * health warning.
 */
import type { Gathered } from "../sources/gather.ts";
import type { Conf } from "./conf.ts";

/** A setting of RabbitMQ that has no effect, and raises a health warning. */
export interface IgnoredSetting {
  /** The setting and its place. */
  readonly from: string;
  /** The consequence of ignoring it. */
  readonly risk: string;
  readonly remedy: string;
}

interface Row extends Omit<IgnoredSetting, "from"> {
  readonly keys: RegExp;
  /** Whether the risk exists with these settings, and this value of the key. Absent: always. */
  readonly matters?: (given: Gathered, value: string) => boolean;
}

const TABLE: readonly Row[] = [
  {
    keys: /^default_policies(\.|$)/,
    risk: "new virtual hosts get no operator policy",
    remedy: "move the policy into the definitions",
  },
  {
    keys: /^default_limits\./,
    risk: "virtual hosts do not get this limit",
    remedy: "replace it with rabbitmqctl set_vhost_limits",
  },
  {
    keys: /^(vhost_max|\w+_max_per_\w+|max_\w+_per_\w+|ranch_connection_max|cluster_(queue|exchange)_limit|runtime_parameters)(\.|$)/,
    risk: "clients can exceed this limit",
    remedy: "remove it, and use the limits in docs/operators/limits.md",
  },
  {
    keys: /^(channel_tx_message_max|policies\.max_\w+|management\.polling_consumer\.\w+)$/,
    risk: "clients can exceed this limit",
    remedy: "remove it; the gateway limits the bytes of a transaction, of all policies and of an answer",
  },
  {
    keys: /^consumer_timeout_response$/,
    matters: (_, value) => value !== "close_channel",
    risk: "a consumer timeout closes the consumer's channel",
    remedy: "remove it, and let clients open their channels again",
  },
  {
    keys: /^password_hashing_module$/,
    matters: (_, value) => value.includes("pbkdf2"),
    risk: "the password of a new user is stored as a salted SHA-256 hash",
    remedy: "remove it, and create users with a PBKDF2 password_hash",
  },
  {
    keys: /^default_users(\.|$)/,
    risk: "this user is not created, so its clients are refused",
    remedy: "move the user into the definitions",
  },
  {
    keys: /^quorum_(queue\.property_equivalence\.)?relaxed_checks_on_redeclaration$/,
    risk: "a client that declares a quorum queue again as a classic one is refused",
    remedy: "remove it, and let those clients declare the type quorum, or none",
  },
  {
    keys: /^definitions\.skip_if_unchanged$/,
    matters: ({ definitions }) => definitions !== undefined,
    risk: "each start imports the definitions, which restores their deleted users and old passwords",
    remedy: "remove it, and change those users in the definitions",
  },
  {
    keys: /^((management\.)?load_definitions|definitions\.local\.path)$/,
    risk: "only one path is imported, so the queues and bindings of this one are missing",
    remedy: "put all definitions into one folder",
  },
  {
    keys: /^rabbitmq_shovel\.shovels$/,
    risk: "its shovels move no messages",
    remedy: "move the shovels into the definitions",
  },
  {
    keys: /^(rabbitmq_)?amqp1_0\.default_vhost$/,
    risk: "AMQP 1.0 clients that name no virtual host publish to /",
    remedy: "remove it, and let the clients send the hostname vhost:NAME",
  },
  {
    keys: /^prevent_startup_if_node_was_reset$/,
    risk: "the gateway starts empty if its data is lost",
    remedy: "remove it, and monitor the number of queues",
  },
  {
    keys: /^([\w.]*data_dir|mnesia\.dir|RABBITMQ_(MNESIA_BASE|(MNESIA|QUORUM|STREAM)_DIR))$/,
    matters: ({ natsUrl }) => natsUrl === undefined,
    risk: "messages are not stored in that folder, and may not be on a volume",
    remedy: "replace it with AMQP_DATA_DIR",
  },
];

/** With these values RabbitMQ does what the gateway does. */
const NEUTRAL_VALUES: readonly string[] = ["", "false", "infinity", "/"];

export function isRisky(key: string): boolean {
  return TABLE.some(({ keys }) => keys.test(key));
}

/** Takes the keys that need a health warning out of `conf`, which holds those that were not applied. */
export function takeRisky(given: Gathered, conf: Conf): readonly IgnoredSetting[] {
  const ignored: IgnoredSetting[] = [];
  for (const [key, { text, from }] of conf) {
    const row = TABLE.find(({ keys }) => keys.test(key));
    if (row === undefined || NEUTRAL_VALUES.includes(text) || row.matters?.(given, text) === false) continue;
    conf.delete(key);
    ignored.push({ from, risk: row.risk, remedy: row.remedy });
  }
  return ignored;
}

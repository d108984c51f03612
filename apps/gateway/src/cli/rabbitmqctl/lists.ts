/** The `list_*` commands. Scripts parse their output, so columns, separators and banners are RabbitMQ's. */
import { escapeLine, warn } from "../output.ts";
import { at, CommandError, call, EXIT, type Row } from "./api.ts";
import { type Command, command, type Options } from "./command.ts";

/**
 * Scripts take a connection's `pid` from a list, and pass it to `close_connection` without quotes around its spaces.
 */
export const pidOf = ({ name }: Row): string => `<${encodeURIComponent(String(name))}>`;

/** Whether the queue could deliver a new message at this moment. RabbitMQ averages that over time. */
const capacityOf = (queue: Row): number => Number(Number(queue.consumers) > 0 && queue.messages_ready === 0);

/** The columns whose values are not the API's field of the same name. */
const COMPUTED: Readonly<Record<string, (row: Row) => unknown>> = {
  user: (row) => row.user ?? row.name,
  pid: pidOf,
  consumer_capacity: capacityOf,
  consumer_utilisation: capacityOf,
  connection: (row) => pidOf(row.connection_details as Row),
  channel_pid: (row) => pidOf(row.channel_details as Row),
  queue_name: (row) => (row.queue as Row).name,
  source_name: (row) => row.source,
  source_kind: () => "exchange",
  destination_name: (row) => row.destination,
  destination_kind: (row) => row.destination_type,
  definition: (row) => JSON.stringify(row.definition),
  value: (row) => JSON.stringify(row.value),
  protocol: (row) => `{${String(row.protocol).match(/\d+/g)}}`,
};

/** `columns` are the default ones, then `|` and the further ones if a user can choose. */
function list(
  usage: string,
  banner: string,
  route: (options: Options, user?: string) => string,
  columns: string,
): Command {
  const [usual = [], further] = columns.split("|").map((part) => part.split(/\s+/).filter(Boolean));
  const known = [...usual, ...(further ?? [])];
  return command(`list_${usage}${further ? " [column...]" : ""}`, banner, async (options, ...args) => {
    const chosen = further && args.length > 0 ? args.join().split(/[, ]+/).filter(Boolean) : usual;
    const unknown = chosen.find((name) => !known.includes(name));
    if (unknown !== undefined)
      throw new CommandError(EXIT.usage, `the column ${unknown} is not available: use ${known.join(", ")}`);
    const rows = await call<readonly Row[]>(`GET ${route(options, args[0])}`).catch((error: CommandError) => {
      // RabbitMQ lists no queues for a missing virtual host, and succeeds.
      if (usage !== "queues" || error.status !== 404) throw error;
      warn(error.message);
      return [];
    });
    return format(
      chosen,
      rows.map((row) => chosen.map((name) => COMPUTED[name]?.(row) ?? row[name] ?? "")),
      options,
    );
  });
}

function format(
  columns: readonly string[],
  rows: readonly (readonly unknown[])[],
  options: Options,
): string | undefined {
  if (options.formatter === "json")
    return JSON.stringify(
      rows.map((row) => Object.fromEntries(columns.map((name, place) => [name, toJson(row[place])]))),
    );
  if (rows.length === 0) return undefined;
  const heads = options.silent || options["table-headers"] === false ? [] : [columns];
  return [...heads, ...rows.map((row) => row.map(toCell))].map((cells) => cells.join("\t")).join("\n");
}

const isTable = (value: unknown): value is Row => typeof value === "object" && value !== null && !Array.isArray(value);
const fieldsOf = (table: Row): [string, unknown][] =>
  Object.entries(table).sort(([one], [other]) => (one < other ? -1 : 1));
const FIELD_TYPES: Readonly<Record<string, string>> = { string: "longstr", number: "signedint", boolean: "bool" };

/** RabbitMQ shows an AMQP table as a list of name, type and value. The API does not tell the width of a number. */
function toJson(value: unknown): unknown {
  if (!isTable(value)) return value;
  return fieldsOf(value).map(([name, field]) => [
    name,
    FIELD_TYPES[typeof field] ?? (isTable(field) ? "table" : "array"),
    toJson(field),
  ]);
}

function toCell(value: unknown): string {
  if (Array.isArray(value)) return escapeLine(`[${value.join(", ")}]`);
  return escapeLine(isTable(value) ? toErlang(value) : String(value));
}

function toErlang(value: unknown): string {
  if (!isTable(value)) return JSON.stringify(value);
  return `[${fieldsOf(value).map(([name, field]) => `{${JSON.stringify(name)},${toErlang(field)}}`)}]`;
}

async function limits(path: string): Promise<string> {
  const [found] = await call<readonly Row[]>(`GET ${path}`);
  return JSON.stringify(found?.value ?? {});
}

const POLICY = "vhost name pattern apply-to definition priority";

// biome-ignore format: a table
export const LISTS: readonly Command[] = [
  list("users", "Listing users ...", () => "users", "user tags"),
  list("vhosts", "Listing vhosts ...", () => "vhosts", "name | description tags default_queue_type tracing"),
  list("permissions", 'Listing permissions for vhost "$vhost" ...',
    ({ vhost }) => at`vhosts/${vhost}/permissions`, "user configure write read"),
  list("user_permissions <user>", 'Listing permissions for user "$1" ...',
    (_, user) => at`users/${user}/permissions`, "vhost configure write read"),
  list("topic_permissions", 'Listing topic permissions for vhost "$vhost" ...',
    ({ vhost }) => at`vhosts/${vhost}/topic-permissions`, "user exchange write read"),
  list("user_topic_permissions <user>", 'Listing topic permissions for user "$1" ...',
    (_, user) => at`users/${user}/topic-permissions`, "vhost exchange write read"),
  list("policies", 'Listing policies for vhost "$vhost" ...', ({ vhost }) => at`policies/${vhost}`, POLICY),
  list("operator_policies", 'Listing operator policy overrides for vhost "$vhost" ...',
    ({ vhost }) => at`operator-policies/${vhost}`, POLICY),
  list("parameters", 'Listing runtime parameters for vhost "$vhost" ...',
    ({ vhost }) => at`parameters/shovel/${vhost}`, "component name value"),
  list("global_parameters", "Listing global runtime parameters ...", () => "global-parameters", "name value"),
  command("list_vhost_limits", 'Listing limits for vhost "$vhost" ...', ({ vhost }) => limits(at`vhost-limits/${vhost}`)),
  command("list_user_limits --user", 'Listing limits for user "$user" ...', ({ user = "guest" }) => limits(at`user-limits/${user}`)),
  list("queues", "Timeout: $timeout.0 seconds ...\nListing queues for vhost $vhost ...", ({ vhost }) => at`queues/${vhost}`,
    `name messages | messages_ready messages_unacknowledged consumers durable auto_delete exclusive arguments type state
     policy operator_policy effective_policy_definition leader members online consumer_capacity consumer_utilisation
     message_bytes message_bytes_ready message_bytes_unacknowledged`),
  list("exchanges", "Listing exchanges for vhost $vhost ...", ({ vhost }) => at`exchanges/${vhost}`,
    "name type | durable auto_delete internal arguments policy"),
  list("bindings", "Listing bindings for vhost $vhost...", ({ vhost }) => at`bindings/${vhost}`,
    "source_name source_kind destination_name destination_kind routing_key arguments |"),
  list("consumers", "Listing consumers in vhost $vhost ...", ({ vhost }) => at`consumers/${vhost}`,
    "queue_name channel_pid consumer_tag ack_required prefetch_count active arguments | activity_status"),
  list("connections", "Listing connections ...", () => "connections",
    `user peer_host peer_port state | pid name vhost host port ssl protocol channels channel_max frame_max timeout
     client_properties container_id connected_at auth_mechanism ssl_protocol ssl_key_exchange ssl_cipher ssl_hash
     peer_cert_subject peer_cert_issuer peer_cert_serial_number peer_cert_validity`),
  list("channels", "Listing channels ...", () => "channels",
    `pid user consumer_count messages_unacknowledged | connection name number vhost transactional confirm
     messages_unconfirmed prefetch_count`),
];

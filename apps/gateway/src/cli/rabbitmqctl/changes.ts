/** The commands that change the broker, and the export of its definitions. */

import { readFileSync } from "node:fs";
import { isatty } from "node:tty";
import { REASONS } from "@amqp/admin/rabbitmq-plugins";
import { decodeText } from "@amqp/core/ports";
import { warn } from "../output.ts";
import { writePrivateFile } from "../private-file.ts";
import { at, CommandError, call, callIfFound, EXIT, ifMissing, type Row } from "./api.ts";
import { type Command, command, type Options } from "./command.ts";
import { pidOf } from "./lists.ts";

// biome-ignore format: a table
export const CHANGES: readonly Command[] = [
  command("add_user <user> [password] --pre-hashed-password", 'Adding user "$1" ...', addUser),
  command("delete_user <user>", 'Deleting user "$1" ...', (_, user) => callIfFound(at`DELETE users/${user}`)),
  command("change_password <user> [password]", 'Changing password for user "$1" ...',
    (_, user, password = readPassword()) => changeUser(user, { password })),
  command("clear_password <user>", 'Clearing password for user "$1" ...',
    (_, user) => changeUser(user, { password_hash: "" })),
  command("set_user_tags <user> [tag...]", 'Setting tags for user "$1" to [$*] ...',
    (_, user, ...tags) => changeUser(user, { tags })),
  command("authenticate_user <user> [password]", 'Authenticating user "$1" ...', authenticate),

  command("set_permissions <user> <configure> <write> <read>", 'Setting permissions for user "$1" in vhost "$vhost" ...', grant),
  command("set_permissions_globally <user> <configure> <write> <read>", 'Setting permissions for user "$1" in all virtual hosts ...',
    async (_, ...args) => {
      for (const { name } of await call<Row[]>("GET vhosts")) await grant({ vhost: String(name) }, ...args);
    }),
  command("clear_permissions <user>", 'Clearing permissions for user "$1" in vhost "$vhost" ...',
    ({ vhost }, user) => revoke(user, vhost, at`DELETE permissions/${vhost}/${user}`)),
  command("set_topic_permissions <user> <exchange> <write> <read>", 'Setting topic permissions on "$2" for user "$1" in vhost "$vhost" ...',
    ({ vhost }, user, exchange, write, read) => call(at`PUT topic-permissions/${vhost}/${user}`, { exchange, write, read })),
  command("clear_topic_permissions <user> [exchange]", 'Clearing topic permissions for user "$1" in vhost "$vhost" ...',
    ({ vhost }, user, exchange) =>
      revoke(user, vhost, at`DELETE topic-permissions/${vhost}/${user}` + (exchange === undefined ? "" : at`/${exchange}`))),

  command("add_vhost <vhost> --description --tags --default-queue-type", 'Adding vhost "$1" ...',
    ({ description, tags, "default-queue-type": type }, vhost) =>
      call(at`PUT vhosts/${vhost}`, { description, tags, default_queue_type: type })),
  command("delete_vhost <vhost>", 'Deleting vhost "$1" ...',
    (_, vhost) => call(at`DELETE vhosts/${vhost}`).catch(ifMissing(EXIT.data))),
  command("set_vhost_limits <limits>", 'Setting vhost limits to "$1" for vhost "$vhost" ...',
    ({ vhost }, limits) => setLimits(at`vhost-limits/${vhost}`, VHOST_LIMITS, { ...VHOST_LIMITS, ...parseJson(limits) })),
  command("clear_vhost_limits", 'Clearing vhost "$vhost" limits ...',
    ({ vhost }) => setLimits(at`vhost-limits/${vhost}`, VHOST_LIMITS, VHOST_LIMITS)),
  command("set_user_limits <user> <limits>", 'Setting user limits to "$2" for user "$1" ...',
    (_, user, limits) => setLimits(at`user-limits/${user}`, USER_LIMITS, parseJson(limits))),
  command("clear_user_limits <user> <limit>", 'Clearing "$2" limit for user "$1" ...',
    (_, user, limit) => setLimits(at`user-limits/${user}`, USER_LIMITS, limit === "all" ? USER_LIMITS : { [limit]: -1 })),

  ...policyCommands("policy", "policies", "policy"),
  ...policyCommands("operator_policy", "operator-policies", "operator policy override"),
  command("set_parameter <component> <name> <value>", 'Setting runtime parameter "$2" for component "$1" in vhost "$vhost" ...',
    ({ vhost }, component, name, value) => call(at`PUT parameters/${component}/${vhost}/${name}`, { value: parseJson(value) })),
  command("clear_parameter <component> <name>", 'Clearing runtime parameter "$2" for component "$1" on vhost "$vhost" ...',
    ({ vhost }, component, name) => call(at`DELETE parameters/${component}/${vhost}/${name}`)),
  command("set_global_parameter <name> <value>", 'Setting global runtime parameter "$1" to "$2" ...',
    (_, name, value) => call(at`PUT global-parameters/${name}`, { value: parseJson(value) })),
  command("clear_global_parameter <name>", 'Clearing global runtime parameter "$1" ...',
    (_, name) => call(at`DELETE global-parameters/${name}`)),
  command("set_cluster_name <name>", "Setting cluster name to $1 ...", (_, name) => call("PUT cluster-name", { name })),

  command("import_definitions [file] --format", "Importing definitions in JSON ...",
    (_, file = "-") => call("POST definitions", readFileSync(file === "-" ? 0 : file))),
  command("export_definitions <file> --format", 'Exporting definitions in JSON to a file at "$1" ...', async (_, file) => {
    const text = JSON.stringify(await call("GET definitions?secrets=true"));
    return file === "-" ? text : writePrivateFile(file, text);
  }),

  command("purge_queue <queue>", "Purging queue '$1' in vhost '$vhost' ...",
    ({ vhost }, queue) => call(at`DELETE queues/${vhost}/${queue}/contents`).catch(ifMissing(EXIT.data))),
  command("delete_queue <queue> --if-empty --if-unused", "Deleting queue '$1' on vhost '$vhost' ...", deleteQueue),
  command("close_connection <pid> <reason>", "Closing connection $1, reason: $2...", async (_, pid, reason) => {
    const closed = await close("GET connections", reason, (connection) => pidOf(connection) === pid);
    if (closed === 0) warn(`no open connection has the pid ${pid}: see list_connections pid`);
  }),
  command("close_all_connections <reason> --global", "Closing all connections in $scope, reason: $1...", async ({ vhost, global }, reason) =>
    `Closed ${await close(global ? "GET connections" : at`GET vhosts/${vhost}/connections`, reason)} connections`),
  command("close_all_user_connections <user> <reason>", "Closing connections of user $1, reason: $2...",
    (_, user, reason) => close(at`GET connections/username/${user}`, reason)),
];

/** The value -1 removes a limit. */
const VHOST_LIMITS: Row = { "max-connections": -1, "max-queues": -1 };
const USER_LIMITS: Row = { "max-connections": -1, "max-channels": -1 };

function policyCommands(name: string, path: string, title: string): readonly Command[] {
  return [
    command(
      `set_${name} <name> <pattern> <definition> --priority --apply-to`,
      `Setting ${title} "$1" for pattern "$2" to "$3" with priority "$priority" for vhost "$vhost" ...`,
      ({ vhost, priority = "0", "apply-to": applyTo }, policy, pattern, definition) =>
        call(at`PUT ${path}/${vhost}/${policy}`, {
          pattern,
          definition: parseJson(definition),
          priority: Number(priority),
          "apply-to": applyTo,
        }),
    ),
    command(`clear_${name} <name>`, `Clearing ${title} "$1" on vhost "$vhost" ...`, ({ vhost }, policy) =>
      call(at`DELETE ${path}/${vhost}/${policy}`),
    ),
  ];
}

async function addUser(options: Options, user: string, password: string = readPassword()): Promise<void> {
  if (await callIfFound(at`GET users/${user}`)) throw new CommandError(EXIT.software, `User "${user}" already exists`);
  await call(at`PUT users/${user}`, {
    [options["pre-hashed-password"] ? "password_hash" : "password"]: password,
    tags: [],
  });
}

async function findUser(user: string | undefined): Promise<Row> {
  const found = await callIfFound(at`GET users/${user}`);
  if (found === undefined) throw new CommandError(EXIT.noUser, `User "${user}" does not exist`);
  return found;
}

/** The API would create a missing user. */
async function changeUser(user: string, change: Row): Promise<void> {
  const { tags } = await findUser(user);
  await call(at`PUT users/${user}`, { tags, ...change });
}

async function authenticate(_: Options, user: string, password: string = readPassword()): Promise<string> {
  const authorization = `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`;
  await call("GET whoami", undefined, { authorization }).catch((error: CommandError) => {
    if (error.status !== 401) throw error;
    // The API says this only after a right password.
    if (error.message !== REASONS.notManagementUser)
      throw new CommandError(EXIT.data, `failed to authenticate user "${user}"`);
  });
  return "Success";
}

async function grant({ vhost }: Options, ...[user, configure, write, read]: string[]): Promise<void> {
  await findUser(user);
  await call(at`PUT permissions/${vhost}/${user}`, { configure, write, read });
}

/** Rights that are absent already are no error, but a mistyped name is one. */
async function revoke(user: string, vhost: string, route: string): Promise<void> {
  await findUser(user);
  await call(at`GET vhosts/${vhost}/permissions`);
  await callIfFound(route);
}

/** The API sets one limit at a time, so all are checked before the first. */
async function setLimits(path: string, known: Row, limits: Row): Promise<void> {
  const entries = Object.entries(limits);
  if (entries.some(([name, value]) => !Object.hasOwn(known, name) || !Number.isInteger(value)))
    throw new CommandError(EXIT.usage, `the limits are ${Object.keys(known).join(" and ")}, each a whole number`);
  for (const [name, value] of entries) await call(`PUT ${path}/${name}`, { value });
}

async function deleteQueue(
  { vhost, "if-empty": ifEmpty = false, "if-unused": ifUnused = false }: Options,
  queue: string,
): Promise<string> {
  const { messages_ready: ready } = await call(at`GET queues/${vhost}/${queue}`).catch(ifMissing(EXIT.usage));
  await call(at`DELETE queues/${vhost}/${queue}?if-empty=${ifEmpty}&if-unused=${ifUnused}`);
  return `Queue was successfully deleted with ${ready} ready messages`;
}

/** Closes the listed connections, and resolves to their number. */
async function close(
  route: string,
  reason: string,
  isMeant: (connection: Row) => boolean = () => true,
): Promise<number> {
  const connections = (await call<Row[]>(route)).filter(isMeant);
  const headers = { "x-reason": reason.replace(/[^ -~]/g, "?") };
  for (const { name } of connections) await callIfFound(at`DELETE connections/${name}`, undefined, headers);
  return connections.length;
}

function readPassword(): string {
  const [password = ""] = isatty(0) ? [] : decodeText(readFileSync(0)).split(/\r?\n/);
  if (password === "") throw new CommandError(EXIT.usage, "give the password as an argument, or through a pipe");
  return password;
}

function parseJson(text: string): Row {
  try {
    return JSON.parse(text);
  } catch {
    // The parser's message would quote the text, which can hold a password.
    throw new CommandError(EXIT.unavailable, "the last argument is not valid JSON");
  }
}

/**
 * Brings the changes that commands make into the gateways' audit log. A command works directly on NATS, so it reports
 * what it did on a subject, and one gateway logs the report. NATS does not tell who sent it: the user's name is the
 * command's own word.
 */
import { hostname, userInfo } from "node:os";
import type { Command } from "commander";
import type { Logger } from "../telemetry/log.ts";
import type { NatsConnections } from "./nats.ts";

const CHANGES = [
  "set",
  "delete",
  "grant",
  "revoke",
  "purge",
  "move",
  "discard",
  "repair",
  "import",
  "restart",
  "consume",
];
/** These change nothing, but copy messages or password hashes out of the broker. */
const COPIES = ["backup", "export"];
/** Passwords and NATS credentials are not among them. */
const LOGGED_OPTIONS = [
  ...["vhost", "tags", "configure", "write", "read", "operator", "servicebus", "deadLetters", "to", "exchange", "key"],
  ...["count", "reason", "origin", "sequence", "looping", "messageId", "header", "text", "state", "session", "secrets"],
];

const subjectOf = (bucket: string): string => `_AMQP.${bucket}.$audit`;

const details: WeakMap<Command, object> = new WeakMap();

/** Adds fields to the audit line of a command that has not connected yet. */
export function addToAudit(command: Command, fields: object): void {
  details.set(command, fields);
}

export function isChange(command: Command): boolean {
  const { run, dryRun } = command.opts();
  return dryRun !== true && (command.name() === "migrate" ? run === true : CHANGES.includes(command.name()));
}

/** The fields of the command's audit line; undefined if it has none. */
export function describeCommand(command: Command): object | undefined {
  if (!isChange(command) && !COPIES.includes(command.name())) return undefined;
  const options = command.opts();
  // These arguments are URIs with passwords, or contain them.
  const shown = command.args.filter((_, at) => !/^(url|shovel)$/.test(command.registeredArguments[at]?.name() ?? ""));
  return {
    user: `${systemUser()}@${hostname()}`,
    object: [command.parent?.name(), command.name(), ...shown].join(" "),
    request: { ...Object.fromEntries(LOGGED_OPTIONS.map((name) => [name, options[name]])), ...details.get(command) },
  };
}

/** Reports the command when `work` has ended. One that fails may have done a part of it. */
export async function reporting<T>(
  { publishing }: NatsConnections,
  bucket: string,
  command: object,
  work: Promise<T>,
): Promise<T> {
  const report = (status: string): void => {
    if (!publishing.isClosed()) publishing.publish(subjectOf(bucket), JSON.stringify({ ...command, status }));
  };
  await work.then(
    () => report("done"),
    () => report("failed"),
  );
  return await work;
}

/** Logs reports until the connection is closed. */
export function logCommands({ publishing }: NatsConnections, bucket: string, log: Logger): void {
  publishing.subscribe(subjectOf(bucket), {
    queue: "gateways",
    callback: (error, message) => {
      if (error !== null) return;
      try {
        const { user, object, request, status } = message.json<Readonly<Record<string, unknown>>>();
        log.info({ user, audit: "command", object, request, status }, "audit");
      } catch {
        log.warn({ subject: message.subject }, "a command's audit report is not valid JSON");
      }
    },
  });
}

/** A container's user may have no name. */
function systemUser(): string {
  try {
    return userInfo().username;
  } catch {
    return `${process.getuid?.()}`;
  }
}

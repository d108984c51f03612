/** `amqp-gateway migrate`: its options and output. `@amqp/admin/migrate` does the work, and is imported on demand. */

import process from "node:process";
import type { MigrateOptions, Report } from "@amqp/admin/migrate";
import { BootError } from "@amqp/util";
import { type Command, InvalidArgumentError, Option } from "commander";
import { examples, machine } from "../command.ts";
import { refuseOpenNats } from "../definitions/users.ts";
import { clearProgress, escapeLine, print, printError, printJson, printTable, warn, withProgress } from "../output.ts";
import { addPlace, readPlace, stoppable, visit } from "../visit.ts";

const URL_VARIABLE = "MIGRATE_URL";
const BAR_WIDTH = 24;
/** An unanswered batch is repeated under its id for this long. JetStream remembers an id for two minutes. */
const NATS_TIMEOUT_MS = 100_000;

export function addMigrate(line: Command): void {
  const command = line
    .command("migrate")
    .description("check a running RabbitMQ for incompatibilities; with --run, move its definitions and messages")
    .argument("[url]", `RabbitMQ's management URL with an administrator's login (${URL_VARIABLE})`)
    .option("--run", "import the definitions, and move messages until stopped")
    .option("--until-empty", "stop when the queues are empty; exit code 1 if a message is left")
    .option("--force", "also move queues that have consumers on RabbitMQ")
    .option(
      "--queues <pattern>",
      "move only the messages of queues that match, and of --vhost if it is given",
      toPattern,
    )
    .option("--skip-definitions", "move only messages, into queues that exist here")
    .option("--shovels", "also import shovels that connect to other brokers")
    .option(
      "--own-upstreams <name,...>",
      "federation upstreams that point to this broker, if they are not connected yet",
      (text) => text.split(","),
    )
    .option("--amqp-url <uri>", "RabbitMQ's AMQP address, if it differs from the one that it reports")
    .addOption(new Option("--json", "print the report as JSON").conflicts("run"))
    .addHelpText(
      "after",
      examples(
        "amqp-gateway migrate https://admin:secret@old.example:15671",
        `${URL_VARIABLE}=https://… amqp-gateway migrate --run`,
      ),
    );
  addPlace(command, { coversAll: true }).action(async (given: string | undefined) => {
    const url = given ?? machine.env[URL_VARIABLE];
    if (!url)
      throw new BootError("missing required argument 'url'", `name RabbitMQ's management URL, or set ${URL_VARIABLE}`);
    const { vhost, queues, json, ...flags } = command.opts<
      Omit<MigrateOptions, "selects"> & { vhost: string; queues?: RegExp; json?: true }
    >();
    const isOneVhost = command.getOptionValueSource("vhost") === "cli";
    const options: MigrateOptions = {
      ...flags,
      ...(isOneVhost && { vhost }),
      selects: (queue) => (!isOneVhost || queue.vhost === vhost) && queues?.test(queue.name) !== false,
    };
    const { Migration, RabbitMq } = await import("@amqp/admin/migrate");
    const rabbit = new RabbitMq(url);
    await visit({ ...readPlace(command), timeoutMs: NATS_TIMEOUT_MS }, async (broker) => {
      if (broker.users !== undefined) await refuseOpenNats(command);
      const migration = new Migration(broker, rabbit, options, {
        report: json ? printJson : printReport,
        warn: (text) => warn(escapeLine(text)),
      });
      const mover = await withProgress("preparing", (tell) =>
        migration.prepare((done, total) => tell(`${done} of ${total}`)),
      );
      if (mover === undefined) return json ? undefined : print("nothing was changed; add --run to migrate");
      printError(
        options.untilEmpty ? "moving messages" : "moving messages until Ctrl-C; run the same command to resume",
      );
      await stoppable(async (signal) => {
        const results = await withProgress("moving", (tell) =>
          migration.follow(mover, signal, (moved, left) => tell(toBar(moved, left))),
        );
        printTable(
          ["vhost", "queue", "moved", "left", "waits because"],
          results.map(({ vhost, name, moved, left, reason = "" }) => [vhost, name, moved, left, reason]),
        );
        if (results.some(({ left, reason }) => left > 0 || reason !== undefined)) process.exitCode = 1;
      });
    });
  });
}

function printReport({ version, definitions, queues, messages, findings }: Report): void {
  clearProgress();
  for (const { kind, text } of findings) print(escapeLine(`${kind}: ${text}`), kind === "refused" ? "red" : undefined);
  print(
    `RabbitMQ ${version}: ${definitions} definitions to import, about ${messages} messages in ${queues} queues to move`,
    "bold",
  );
}

function toBar(moved: number, left: number): string {
  const filled = left === 0 ? BAR_WIDTH : Math.floor((BAR_WIDTH * moved) / (moved + left));
  return `[${"#".repeat(filled).padEnd(BAR_WIDTH, "-")}] ${moved} moved, ${left} left`;
}

function toPattern(text: string): RegExp {
  // An empty pattern, as from an unset variable, would select every queue.
  if (text === "") throw new InvalidArgumentError("the pattern is empty");
  try {
    return new RegExp(text);
  } catch {
    throw new InvalidArgumentError("use a regular expression, such as '^orders'");
  }
}

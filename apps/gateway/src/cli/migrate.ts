/** `amqp-gateway migrate`: its options. `admin/migrate/` does the work, and is imported on demand. */
import process from "node:process";
import { type Command, InvalidArgumentError, Option } from "commander";
import type { MigrateOptions } from "../admin/migrate/migrate.ts";
import { BootError } from "../boot-error.ts";
import type { Machine } from "../config/folders.ts";
import { print } from "./output.ts";
import { addPlace, readPlace, stoppable, visit } from "./visit.ts";

const URL_VARIABLE = "MIGRATE_URL";

export function addMigrate(line: Command, machine: Machine, examples: (...lines: string[]) => string): void {
  const command = line
    .command("migrate")
    .description("report what of a running RabbitMQ would not work here; with --run, move its definitions and messages")
    .argument("[url]", `RabbitMQ's management URL with an administrator's login (${URL_VARIABLE})`)
    .option("--run", "import the definitions, and move messages until stopped")
    .option("--until-empty", "stop when the queues are empty; exit code 1 if one could not be moved")
    .option("--force", "also move queues that have consumers on RabbitMQ")
    .option(
      "--queues <pattern>",
      "move only the messages of queues that match, and of --vhost if it is given",
      toPattern,
    )
    .option("--skip-definitions", "move only messages, into queues that exist here")
    .option("--shovels", "also import shovels that connect to other brokers")
    .option("--amqp-url <uri>", "RabbitMQ's AMQP address, if it differs from the one that it reports")
    .addOption(new Option("--json", "print the report as JSON").conflicts("run"))
    .addHelpText(
      "after",
      examples(
        "amqp-gateway migrate https://admin:secret@old.example:15671",
        `${URL_VARIABLE}=https://… amqp-gateway migrate --run`,
      ),
    );
  addPlace(command).action(async (given: string | undefined) => {
    const url = given ?? machine.env[URL_VARIABLE];
    if (!url)
      throw new BootError("missing required argument 'url'", `name RabbitMQ's management URL, or set ${URL_VARIABLE}`);
    const { vhost, queues, ...flags } = command.opts<
      Omit<MigrateOptions, "selects"> & { vhost: string; queues?: RegExp }
    >();
    const isOneVhost = command.getOptionValueSource("vhost") === "cli";
    const options: MigrateOptions = {
      ...flags,
      selects: (queue) => (!isOneVhost || queue.vhost === vhost) && queues?.test(queue.name) !== false,
    };
    const rabbit = new (await import("../admin/migrate/rabbitmq.ts")).RabbitMq(url);
    const { prepare, follow } = await import("../admin/migrate/migrate.ts");
    await visit(readPlace(command, machine), async (broker) => {
      const { isRefused, mover } = await prepare(broker, rabbit, options);
      if (isRefused)
        throw new BootError(
          "nothing was changed, because definitions are refused",
          "change them on RabbitMQ, or import an edited file and pass --skip-definitions",
        );
      if (mover === undefined) return options.json ? undefined : print("nothing was changed; --run moves it");
      await stoppable(async (signal) => {
        if (!(await follow(broker, rabbit, mover, options, signal))) process.exitCode = 1;
      });
    });
  });
}

function toPattern(text: string): RegExp {
  try {
    return new RegExp(text);
  } catch {
    throw new InvalidArgumentError("use a regular expression, such as '^orders'");
  }
}

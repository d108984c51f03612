/** The commands that browse and move the messages of an AMQP queue or a Service Bus entity: `queue peek`, `dead-letters`, `move`. */
import process from "node:process";
import {
  type BrowsedMessage,
  ExplorerError,
  groupDeadLetters,
  type MessageSelection,
  type MoveProgress,
  type MoveTarget,
  type QueueExplorer,
  readPage,
} from "@amqp/broker/internal";
import { type Command, InvalidArgumentError, Option } from "commander";
import { BootError } from "../boot-error.ts";
import type { Machine } from "../config/folders.ts";
import { toCount } from "./count.ts";
import { payloadToJson } from "./message-lines.ts";
import { formatFacts, formatMessage } from "./messages.ts";
import { escapeLine, print, printError, printJson, printTable, warn, withProgress } from "./output.ts";
import { addPlace, manage, stoppable, visitEntities } from "./visit.ts";

interface Options extends Omit<MessageSelection, "sequences"> {
  readonly sequence?: readonly number[];
  readonly servicebus?: true;
  readonly deadLetters?: true;
  readonly json?: true;
  readonly offset?: number;
  readonly to?: string;
  readonly exchange?: string;
  readonly key?: string;
}

const BAR_WIDTH = 20;

export function addExploring(group: Command, machine: Machine, examples: (...lines: string[]) => string): void {
  const add = (
    command: Command,
    run: (explorer: QueueExplorer, options: Options, queue: string) => Promise<void>,
  ): Command =>
    addPlace(
      command
        .option("--servicebus", "the queue is a Service Bus entity")
        .option("--dead-letters", "the dead-letter queue of a Service Bus entity; implies --servicebus"),
    ).action((queue: string, options: Options) =>
      explore(command, machine, queue, options, (explorer) => run(explorer, options, queue)),
    );
  add(
    addSelection(group.command("peek <queue>"))
      .option("-n, --count <count>", "how many messages", toCount, 10)
      .option("--offset <count>", "skip this many messages", (text) => (text === "0" ? 0 : toCount(text)))
      .option("--json", "print a line of JSON for each"),
    peek,
  )
    .description("show the next ready messages, and leave them where they are")
    .addHelpText(
      "after",
      examples("amqp-gateway queue peek invoices --count 1", "amqp-gateway queue peek orders --dead-letters"),
    );
  add(group.command("dead-letters <queue>").option("--json", "print JSON"), showGroups)
    .description("count the dead letters in a queue by reason and origin")
    .addHelpText(
      "after",
      examples("amqp-gateway queue dead-letters dead", "amqp-gateway queue dead-letters orders --dead-letters"),
    );
  add(
    addSelection(group.command("move <queue>"))
      .option("-n, --count <count>", "move at most this many", toCount)
      .option("--to <queue>", "the target queue, or Service Bus entity")
      .addOption(new Option("--exchange <name>", "publish to this exchange instead").conflicts("to"))
      .option("--key <key>", "the routing key for --exchange; by default the message's original key")
      .option("--json", "print the result as JSON"),
    (explorer, options, queue) => stoppable((signal) => move(explorer, options, queue, signal)),
  )
    .description("send dead letters back to the queues where they died, or move any messages elsewhere")
    .addHelpText(
      "after",
      examples(
        "amqp-gateway queue move dead --reason rejected --origin invoices",
        "amqp-gateway queue move invoices --to parked --count 100",
        "amqp-gateway queue move events/Subscriptions/billing --dead-letters",
      ),
    );
}

function addSelection(command: Command): Command {
  return command
    .option("--reason <reason>", "only dead letters with this reason")
    .option("--origin <queue>", "only dead letters from this queue")
    .option("--sequence <numbers>", "only the messages with these sequence numbers, separated by commas", toSequences)
    .addOption(
      new Option("--state <state>", "only Service Bus messages in this state").choices([
        "active",
        "scheduled",
        "deferred",
      ]),
    )
    .option("--session <id>", "only the messages of this Service Bus session");
}

function toSequences(text: string, earlier: readonly number[] = []): readonly number[] {
  if (!/^\d{1,15}(,\d{1,15})*$/.test(text)) throw new InvalidArgumentError("use whole numbers, separated by commas");
  return [...earlier, ...text.split(",").map(Number)];
}

function toSelection({ sequence, reason, origin, state, session, count }: Options): MessageSelection {
  return { sequences: sequence && new Set(sequence), reason, origin, state, session, count };
}

async function explore(
  command: Command,
  machine: Machine,
  queue: string,
  { servicebus, deadLetters, state, session }: Options,
  use: (explorer: QueueExplorer) => Promise<void>,
): Promise<void> {
  if (servicebus || deadLetters) {
    const path = deadLetters ? `${queue}/$DeadLetterQueue` : queue;
    return await visitEntities(command, machine, async (entities) => {
      const [entity, subscription] = deadLetters ? await entities.entity(queue) : [];
      if (entity?.kind === "topic") {
        const example = subscription?.path ?? `${queue}/Subscriptions/NAME`;
        throw new ExplorerError(
          "invalid",
          `'${queue}' is a topic: its subscriptions have the dead letters, such as ${example}`,
        );
      }
      await use(await entities.explore(path));
    });
  }
  if ((state ?? session) !== undefined) throw new BootError("--state and --session need --servicebus");
  await manage(command, machine, (management) => use(management.explore(queue)));
}

async function peek(explorer: QueueExplorer, options: Options, queue: string): Promise<void> {
  const messages = await readPage(explorer, toSelection(options), options.offset);
  for (const message of messages) process.stdout.write(format(message, options.json === true));
  if (messages.length === 0) printError(`${queue} has no ready messages`);
}

function format(message: BrowsedMessage, isJson: boolean): string {
  const { exchange, routingKey = "", redelivered = false, sequence, state, death, time, properties, body } = message;
  if (exchange !== undefined)
    return formatMessage(
      { ...message, exchange, routingKey, redelivered, typedHeaders: message.encodeTypedHeaders?.() },
      isJson,
    );
  const facts = { sequence, state, time: new Date(time).toISOString(), death };
  if (isJson) return `${escapeLine(JSON.stringify({ ...facts, properties, ...payloadToJson(body) }))}\n`;
  return formatFacts([facts.time, state ?? ""], { ...properties, sequence }, body);
}

async function showGroups(explorer: QueueExplorer, { json }: Options): Promise<void> {
  const { groups, scanned, isComplete } = await withProgress("counting", () =>
    groupDeadLetters(explorer, Number.POSITIVE_INFINITY),
  );
  if (!isComplete) warn("there are more groups than can be shown");
  if (json) return printJson(groups);
  if (groups.length === 0) return printError(`none of ${scanned} messages is a dead letter`);
  const iso = (time: number): string => new Date(time).toISOString();
  printTable(
    ["reason", "origin", "messages", "oldest", "newest"],
    groups.map(({ reason, origin, count, oldest, newest }) => [reason, origin, count, iso(oldest), iso(newest)]),
  );
}

async function move(explorer: QueueExplorer, options: Options, queue: string, signal: AbortSignal): Promise<void> {
  const result = await withProgress("move:", (tell) =>
    explorer.move(toSelection(options), toTarget(options), { signal, onProgress: (progress) => tell(toBar(progress)) }),
  );
  const { total, moved, skipped } = result;
  const selected = skipped.reduce((all, { count }) => all + count, total);
  if (options.json) printJson(result);
  else if (selected === 0 && !signal.aborted) print(`no ready message in ${queue} matches`);
  else print(`moved ${moved} of ${selected} messages`);
  for (const { cause, count } of skipped) warn(`${count} not moved: ${cause}`);
  if (moved < total || skipped.length > 0) process.exitCode = 1;
}

function toTarget({ to, exchange, key }: Options): MoveTarget {
  if (exchange !== undefined) return { kind: "exchange", name: exchange, routingKey: key };
  if (key !== undefined) throw new BootError("--key needs --exchange");
  return to === undefined ? { kind: "back" } : { kind: "queue", name: to };
}

function toBar({ phase, moved, total }: MoveProgress): string {
  if (phase === "counting") return `counted ${total}`;
  return `[${"#".repeat(Math.floor((BAR_WIDTH * moved) / Math.max(1, total))).padEnd(BAR_WIDTH, ".")}] ${moved} of ${total}`;
}

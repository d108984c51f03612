/** `amqp-gateway mute`: health warnings that are muted, or have a longer period, for one object. */

import process from "node:process";
import { clearMute, MAX_PERIOD_SECONDS, type MuteTarget, muteToJson, readMutes, setMute } from "@amqp/admin/commands";
import { BootError } from "@amqp/util";
import { type Command, InvalidArgumentError } from "commander";
import { addCommand, JSON_IN_PIPE } from "../command.ts";
import { printJson, printTable } from "../output.ts";
import { addPlace, manage, manageExisting, visitEntities } from "../visit.ts";

const TYPES = {
  queue: "a queue",
  exchange: "an exchange; the default exchange is amq.default",
  entity: "a Service Bus queue, topic or subscription",
  client: "a client, by the name that the warning gives it",
};

export function addMutes(line: Command): void {
  const group = line
    .command("mute")
    .description("mute a health warning for an object or a pattern of names, or lengthen its period");
  const add = (usage: string, description: string, example: string): Command => {
    const command = addCommand(group, usage, description, example);
    for (const [type, about] of Object.entries(TYPES)) command.option(`--${type} <name>`, about);
    return command.option("--pattern", "the name is a regular expression, which also covers later objects");
  };

  const list = addCommand(group, "list", "print the muted warnings of one virtual host", "list").option(
    "--json",
    JSON_IN_PIPE,
  );
  addPlace(list).action(({ vhost, json = !process.stdout.isTTY }: { vhost: string; json?: boolean }) =>
    manageExisting(list, async ({ inspector }) => {
      const mutes = (await readMutes(inspector, undefined)).live.map((mute) => muteToJson(mute, vhost));
      if (json) return printJson(mutes);
      printTable(
        ["warning", "type", "name", "warns after"],
        mutes.map(({ kind, type, name, after }) => [kind, type, name, after === null ? "never" : `${after} s`]),
      );
    }),
  );

  const set = add(
    "set <kind>",
    "mute a kind of warning for one object",
    "set consumers-missing --queue reports --after 7200",
  ).option("--after <seconds>", "still warn when the condition has lasted this long", toSeconds);
  addPlace(set).action(async (kind: string, { after }: { after?: number }) => {
    const target = targetOf(kind, set);
    const createdAt =
      target.type === "entity"
        ? await visitEntities(set, async (explorer) => explorer.createdAt?.(target.name))
        : undefined;
    await manageExisting(set, (management) =>
      setMute(management, { createdAt: async () => createdAt }, { ...target, after }),
    );
  });

  const remove = add("delete <kind>", "remove a mute", "delete consumers-missing --queue reports");
  addPlace(remove).action((kind: string) => {
    const target = targetOf(kind, remove);
    return manage(remove, (management) => clearMute(management, target));
  });
}

function targetOf(kind: string, command: Command): MuteTarget {
  const options = command.opts<Record<string, string | undefined>>();
  const [type, other] = Object.keys(TYPES).filter((each) => options[each] !== undefined);
  if (type === undefined || other !== undefined)
    throw new BootError("a mute has exactly one object", "give one of --queue, --exchange, --entity and --client");
  if (type === "entity" && options.vhost !== "/") throw new BootError("an entity has no vhost", "leave out --vhost");
  return { kind, type: options.pattern ? `${type}-pattern` : type, name: options[type] ?? "" };
}

function toSeconds(text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= MAX_PERIOD_SECONDS) return Number(text);
  throw new InvalidArgumentError(`use 1 to ${MAX_PERIOD_SECONDS} seconds`);
}

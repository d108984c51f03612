/** The parts that commands share: their settings, the examples in their help, and the parsers of options. */
import { isObject } from "@amqp/admin/util";
import { type Machine, thisMachine } from "@amqp/embedded-nats/util";
import { type Command, InvalidArgumentError } from "commander";
import { type Gathered, gatherSettings } from "../config/sources/gather.ts";
import { settingFlags } from "../config/sources/options.ts";

export const machine: Machine = thisMachine();

export const JSON_IN_PIPE = "print JSON, the default in a pipe";

/** Gathers the settings from a command's flags, the environment and the configuration file. @throws BadSetting */
export function settingsOf(command: Command): Gathered {
  return gatherSettings(settingFlags(command), machine.env);
}

export function examples(...lines: readonly string[]): string {
  return `\nExamples:\n${lines.map((line) => `  ${line}\n`).join("")}`;
}

/** Adds a command to a group such as `policy`. Each example is the text after the group's name. */
export function addCommand(group: Command, usage: string, description: string, ...uses: readonly string[]): Command {
  const lines = uses.map((use) => `amqp-gateway ${group.name()} ${use}`);
  return group
    .command(usage)
    .description(description)
    .addHelpText("after", examples(...lines));
}

export function toCount(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("use a whole number, 1 or more");
}

/** Returns undefined if the text is not a JSON object. */
export function parseObject(
  text: string,
  reviver?: Parameters<JSON["parse"]>[1],
): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(text, reviver);
    return isObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

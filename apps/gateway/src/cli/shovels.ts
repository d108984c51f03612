/** `amqp-gateway shovel`: the dynamic shovels of the RabbitMQ profile. The gateways run them. */
import { readFileSync } from "node:fs";
import {
  describeEnds,
  findShovel,
  NEEDS_OWN_USERS,
  NEEDS_PROFILE,
  type Parameter,
  runsShovels,
  shovelStates,
  toShovelParameter,
} from "@amqp/admin";
import { InvalidShovel } from "@amqp/admin/commands";
import { decodeText, jsonContent } from "@amqp/admin/util";
import type { Management } from "@amqp/broker/internal";
import type { Machine } from "@amqp/embedded-nats/util";
import { BootError } from "@amqp/util";
import type { Command } from "commander";
import { gatherSettings } from "../config/sources/gather.ts";
import { settingFlags } from "../config/sources/options.ts";
import { addToAudit } from "../nats/command-audit.ts";
import { printJson, printTable } from "./output.ts";
import { addPlace, chosenVhost, granted, manage } from "./visit.ts";

const EXAMPLE = '{"src-uri":"amqp://","src-queue":"jobs","dest-uri":"amqp://","dest-queue":"archive"}';

export function addShovels(line: Command, machine: Machine, examples: (line: string) => string): void {
  const group = line.command("shovel").description("list, set, restart and delete shovels (AMQP_PROFILE=rabbitmq)");
  const add = (usage: string, description: string, example: string): Command =>
    group
      .command(usage)
      .description(description)
      .addHelpText("after", examples(`amqp-gateway shovel ${example}`));
  const onRoot = (command: Command, use: (root: Management, vhost: string) => Promise<void>): Promise<void> =>
    manage(command, machine, async (_, broker) => {
      const root = (await broker.manage("/")) as Management;
      try {
        if (root.settings === undefined) throw new BootError(NEEDS_PROFILE);
        await use(root, command.opts<{ readonly vhost: string }>().vhost);
      } catch (error) {
        throw error instanceof InvalidShovel ? new BootError(error.message) : error;
      } finally {
        await root.close();
      }
    });

  addPlace(
    add("list", "print the shovels of all virtual hosts or of one, with their state", "list").option(
      "--json",
      "print JSON",
    ),
    { coversAll: true },
  ).action(({ json }: { readonly json?: true }, command: Command) =>
    onRoot(command, async (root) => {
      const chosen = chosenVhost(command);
      const states = (await shovelStates(root)).filter(({ vhost }) => chosen === undefined || vhost === chosen);
      if (json) return printJson(states);
      const rows = states.map((each) => [
        `${each.vhost}`,
        `${each.name}`,
        `${each.state}`,
        Number(each.forwarded ?? 0),
        `${each.reason ?? describeFailures(each)}`,
      ]);
      printTable(["vhost", "shovel", "state", "forwarded", "reason"], rows);
    }),
  );

  const set = add("set <name>", "create or replace a shovel", `set archive '${EXAMPLE}'`);
  addPlace(set.argument("<shovel>", "a JSON object with RabbitMQ's keys; - reads it from standard input")).action(
    (name: string, text: string) => {
      const value = readValue(text);
      if (!runsShovels(gatherSettings(settingFlags(set), machine.env).auth?.text ?? ""))
        throw new BootError(NEEDS_OWN_USERS);
      try {
        addToAudit(set, describeEnds(value));
      } catch (error) {
        throw error instanceof InvalidShovel ? new BootError(error.message) : error;
      }
      return onRoot(set, async (root, vhost) => {
        granted(await root.changeSettings({ part: "parameters", set: toShovelParameter(root, vhost, name, value) }));
      });
    },
  );

  addPlace(add("restart <name>", "restart a shovel", "restart archive")).action((name: string, _, command: Command) =>
    onRoot(command, async (root, vhost) => {
      const set = { ...existing(root, vhost, name), restartedAt: Date.now() };
      granted(await root.changeSettings({ part: "parameters", set }));
    }),
  );

  addPlace(add("delete <name>", "delete a shovel", "delete archive")).action((name: string, _, command: Command) =>
    onRoot(command, async (root, vhost) => {
      const { component } = existing(root, vhost, name);
      granted(await root.changeSettings({ part: "parameters", clear: { component, vhost, name } }));
    }),
  );
}

function describeFailures({ failed, last_error: reason }: Readonly<Record<string, unknown>>): string {
  return reason === undefined ? "" : `failed: ${failed}; the latest: ${reason}`;
}

function existing(root: Management, vhost: string, name: string): Parameter {
  const found = findShovel(root, vhost, name);
  if (found === undefined) throw new BootError(`there is no shovel ${name} in vhost ${vhost}`, "see shovel list");
  return found;
}

function readValue(text: string): unknown {
  try {
    return jsonContent(text === "-" ? decodeText(readFileSync(0), jsonContent) : text);
  } catch {
    // The parser's message can quote a password.
    throw new BootError("the shovel is not valid JSON", `write it like '${EXAMPLE}'`);
  }
}

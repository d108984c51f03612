/**
 * `amqp-gateway test-broker`: the broker of `startTestBroker` for tests in any language. It lives as long as its
 * standard input is open.
 */

import process from "node:process";
import { createInterface } from "node:readline";
import { BootError, rewordRemedies } from "@amqp/util";
import type { Command } from "commander";
import { type ReadConfig, ThrowawayBroker } from "../../boot/throwaway/throwaway.ts";
import { readConfig } from "../../config/config.ts";
import { type Flags, gatherSettings } from "../../config/sources/gather.ts";
import { addAllSettings, settingFlags } from "../../config/sources/options.ts";
import { withTestDefaults } from "../../config/sources/presets.ts";
import { adviseInstead } from "../../test-broker-options.ts";
import { examples } from "../command.ts";
import { printError } from "../output.ts";

const adviseFlag = adviseInstead("pass --profile rabbitmq", "--profile rabbitmq");
const RESET = "reset";
const INPUT_CLOSED =
  "the test broker stops, because its standard input is closed: keep it open, as in `tail -f /dev/null | amqp-gateway test-broker &`";

export function addTestBroker(line: Command): void {
  addAllSettings(line.command("test-broker"))
    .summary("start an empty broker for a test suite, until standard input closes")
    .description(
      `Starts an empty broker with every protocol on free ports, and prints its addresses as one line of JSON. The line "${RESET}" on standard input empties the broker, and prints them again. When standard input closes, the broker stops and deletes its data. It ignores the settings in the environment.`,
    )
    .addHelpText("after", examples("amqp-gateway test-broker --profile rabbitmq"))
    .action(async (_, command: Command) => {
      await serveTests(settingFlags(command));
      // Log lines that nobody reads would keep the process alive.
      process.exit();
    });
}

async function serveTests(flags: Flags): Promise<void> {
  rewordRemedies(adviseFlag);
  const broker = new ThrowawayBroker();
  const read: ReadConfig = (machine, ports) =>
    readConfig(withTestDefaults(gatherSettings({ ...flags, ...ports }, machine.env)), machine);
  const fail = (error: unknown): void => {
    if (broker.isStopping) return;
    printError(`amqp-gateway: ${adviseFlag(error instanceof Error ? error.message : String(error))}`);
    process.exitCode = 1;
    broker.stop();
  };
  let hasStarted = false;
  const announce = (addresses: object): void => {
    hasStarted = true;
    process.stdout.write(`${JSON.stringify(addresses)}\n`);
  };
  const start = (): void => void broker.start(read).then(announce, fail);
  const inputClosed = (): void => {
    if (!hasStarted && !broker.isStopping) printError(`amqp-gateway: ${INPUT_CLOSED}`);
    broker.stop();
  };
  start();
  createInterface({ input: process.stdin })
    .on("line", (text) => {
      if (text.trim() === RESET) start();
      else if (text.trim() !== "") fail(new BootError("standard input has an unknown command", `write "${RESET}"`));
    })
    .on("error", () => broker.stop())
    .on("close", inputClosed);
  await broker.run();
}

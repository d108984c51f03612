/** The process of `startTestBroker`. It serves until its parent disconnects or dies, and then deletes its data. */

import process from "node:process";
import { BootError, rewordRemedies } from "@amqp/util";
import { type ReadConfig, ThrowawayBroker } from "./boot/throwaway/throwaway.ts";
import { parseWithDefaults } from "./config/parse.ts";
import { SETTINGS, type SettingName } from "./config/settings/settings.ts";
import { withTestDefaults } from "./config/sources/presets.ts";
import type { StartResult } from "./test-broker.ts";
import { adviseInstead, type TestBrokerOptions, toFlags } from "./test-broker-options.ts";

const adviseOption = adviseInstead('pass profile: "rabbitmq" to startTestBroker', 'the option profile: "rabbitmq"');
const broker = new ThrowawayBroker();
process.on("disconnect", () => broker.stop());
if (!process.connected) broker.stop();
rewordRemedies(adviseOption);
process.on("message", (options: string) => {
  broker
    .start(readerOf(JSON.parse(options)))
    .then(report, (error: unknown) => report(adviseOption(error instanceof Error ? error.message : String(error))));
});
await broker.run();
process.exit();

function report(result: StartResult): void {
  // The callback takes the error if the parent is gone.
  process.send?.(result, undefined, undefined, () => undefined);
}

function readerOf(options: TestBrokerOptions): ReadConfig {
  return (machine, ports) => {
    const portFlags = Object.entries(ports).map(([name, port]) => `${SETTINGS[name as SettingName].flag}=${port}`);
    const flags = [...toFlags(options, broker.folder.path), ...portFlags];
    const command = parseWithDefaults(flags, machine, withTestDefaults);
    if (command.kind === "run") return command.config;
    throw new BootError(command.kind === "error" ? command.text : `--${command.kind} starts no broker`);
  };
}

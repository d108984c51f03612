/** `amqp-gateway queue pause` and `queue resume`. */

import type { Command } from "commander";
import { addCommand } from "../command.ts";
import { escapeLine, print } from "../output.ts";
import { addPlace, granted, manageExisting } from "../visit.ts";

const ACTIONS = [
  { verb: "pause", isPaused: true, description: "stop a queue's deliveries, and keep its consumers connected" },
  { verb: "resume", isPaused: false, description: "resume the deliveries of a paused queue" },
] as const;

/** Adds both commands to the group `queue`. */
export function addPausing(group: Command): void {
  for (const { verb, isPaused, description } of ACTIONS) {
    const command = addCommand(group, `${verb} <queue>`, description, `${verb} invoices`);
    addPlace(command).action((queue: string) =>
      manageExisting(command, async (management) => {
        granted(await management.setPaused(queue, { isPaused }));
        print(`${verb}d ${escapeLine(queue)}`);
      }),
    );
  }
}

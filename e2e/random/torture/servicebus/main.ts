// Runs the Service Bus torture by hand. ../command.ts lists the arguments.
import { runCommand } from "../command.ts";
import { tortureServiceBus } from "./run.ts";

await runCommand("servicebus", tortureServiceBus);

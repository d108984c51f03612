// Runs the profile torture by hand. ../command.ts lists the arguments.
import { runCommand } from "../command.ts";
import { tortureProfile } from "./run.ts";

await runCommand("profile", tortureProfile);

// Lets the torture test have the CPU before the files that run beside it. Their child processes inherit the priority.
import { constants, setPriority } from "node:os";
import { expect } from "vitest";

if (expect.getState().testPath?.includes("/torture/") !== true) setPriority(constants.priority.PRIORITY_BELOW_NORMAL);

// What every test file leaves as it found it, for the next one in the same process: vitest runs this before each file
// (`setupFiles`). Helpers say with `afterTest` what they close; what the harness has started ends with the file.

import { createRequire } from "node:module";
import { join } from "node:path";
import { takeCoverage } from "node:v8";
import * as fc from "fast-check";
import { afterAll, afterEach, beforeEach } from "vitest";
import { keepErrorListener } from "../../packages/jetstream/src/connection/late-errors.ts";
import { checkAssertions, closeBooks, leftByClients } from "./books.ts";
import { cpuSeconds } from "./cpu-time.ts";
import { checkFakes } from "./fake.ts";
import { takeWarnings } from "./gateways/gateway.ts";
import { SEED } from "./long-run.ts";
import { stopOwnTime } from "./own-time.ts";
import { endTest, releaseAll } from "./owned.ts";
import { beginTest } from "./platform.ts";

// Many tests stop a gateway whose clients will never settle their messages.
process.env.AMQP_SHUTDOWN_TIMEOUT ??= "0";
const environment = { ...process.env };
const cpuAtStart = cpuSeconds();

// The tests' own NATS connections meet closing servers too. This file runs again for each test file of a process.
const require = createRequire(import.meta.url);
const { prototype: transport } = require(
  join(require.resolve("@nats-io/transport-node"), "../esm/node_transport.js"),
).NodeTransport;
transport.setupOwnHandlers ??= transport.setupHandlers;
transport.setupHandlers = function () {
  keepErrorListener(this.socket);
  this.setupOwnHandlers();
};

fc.configureGlobal({ seed: SEED });

beforeEach(beginTest);
afterEach(async ({ task }) => {
  const logged = takeWarnings();
  if (logged.length > 0 && task.result?.state === "fail")
    console.log(`FAILURE in ${task.file.name} followed these warnings of gateways:\n${logged.join("\n")}`);
  await endTest();
  checkAssertions();
  checkFakes();
});
// biome-ignore lint/correctness/noEmptyPattern: vitest requires a pattern for the fixtures
afterAll(async ({}, file) => {
  const leftBehind = await leftByClients();
  await releaseAll();
  Object.assign(file.meta, { cpuSeconds: cpuSeconds() - cpuAtStart });
  stopOwnTime();
  // For .ci/coverage, because vitest kills this process at the end.
  takeCoverage();
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
  const imbalance = (await closeBooks()) ?? leftBehind;
  checkAssertions();
  checkFakes();
  if (imbalance !== undefined) throw new Error(imbalance);
});

#!/usr/bin/env node
// An older Node.js than the gateway needs may start it and then fail at the first large message: it is told here.
import { readFileSync } from "node:fs";

const { engines } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));
const [least, own] = [engines.node.replace(">=", ""), process.versions.node];
if (Number.parseInt(own, 10) >= Number(least)) await import("../dist/main.js");
else {
  console.error(`amqp-gateway: Node.js ${least} or newer is needed, this is ${own}: install it`);
  process.exitCode = 1;
}

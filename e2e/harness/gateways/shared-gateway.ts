// The gateway that the tests of clients share: vitest starts it before the first file that may ask for it, and stops it
// after the last. target.ts says where it is.

import type { TestProject } from "vitest/node";
import { checkAssertions } from "../books.ts";
import { type Gateway, LONG_LEASE, startGateway } from "./gateway.ts";
import { isReference } from "./reference.ts";

declare module "vitest" {
  interface ProvidedContext {
    gateway: Pick<Gateway, "url" | "natsUrl">;
  }
}

let gateway: Gateway | undefined;
let isStopping = false;

export async function setup({ provide, config }: TestProject): Promise<void> {
  if (isReference) return;
  // Logins that are refused come from the same address as all others: they must not delay them.
  gateway = await startGateway({
    env: { AMQP_PROFILE: config.env?.AMQP_PROFILE, LOG_LEVEL: "info", AMQP_LOGIN_DELAY: "0", ...LONG_LEASE },
  });
  const { url, natsUrl, exited, lines } = gateway;
  provide("gateway", { url, natsUrl });
  void exited.then((exit) => {
    if (!isStopping) console.error("the shared gateway ended", exit, lines.slice(-20));
  });
}

export async function teardown(): Promise<void> {
  isStopping = true;
  // Clients are seldom told why.
  const errors = gateway?.lines.filter(({ level }) => level === "error") ?? [];
  if (errors.length > 0) console.error("the shared gateway logged errors", errors);
  await gateway?.stop();
  // vitest only prints the error of a teardown.
  const exitCode = process.exitCode;
  process.exitCode = 1;
  checkAssertions();
  const counts = gateway?.lines.find(({ msg }) => msg === "stopped")?.openCounts;
  if (counts !== undefined)
    throw new Error(`counts are not zero after the shared gateway has stopped: ${JSON.stringify(counts)}`);
  process.exitCode = exitCode;
}

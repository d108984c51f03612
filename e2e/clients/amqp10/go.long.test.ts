// Azure's go-amqp, unchanged: its checks are in go/checks.go.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { beforeAll, describe, expect, it } from "vitest";
import { openChannel, queueName } from "../../harness/amqplib/session.ts";
import { ownTarget, target } from "../../harness/gateways/target.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { buildGo, GO_BUILD_TIMEOUT_MS, missingGo } from "../go/go.ts";

describe.skipIf(missingGo() !== undefined)("go-amqp", () => {
  let program = "";
  ownTarget();

  beforeAll(async () => {
    program = await buildGo(new URL("go/checks.go", import.meta.url));
  }, GO_BUILD_TIMEOUT_MS);

  it.each([
    ["settlement", ["a 0 <nil>", "a 0 <nil>", "a 1 busy", "b 0 <nil>"]],
    ["large", ["true"]],
    ["selectors", ["bob", "dan"]],
    ["dynamic", ["reply"]],
    ["refusals", ["amqp:not-found", "amqp:not-found"]],
  ])("%s", async (check, lines) => {
    const { queue } = await (await openChannel()).assertQueue(queueName());
    const { stdout } = await promisify(execFile)(program, [check, target().url, queue], { timeout: PATIENCE });
    expect(stdout.trim().split("\n")).toEqual(lines);
  });
});

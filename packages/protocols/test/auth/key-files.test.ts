// Key sets and public keys are text files like any other that users supply.
import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { expect, it, vi } from "vitest";
import { openKeys } from "../../src/auth/jwks.ts";

const { publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const KEY_SET = JSON.stringify({ keys: [publicKey.export({ format: "jwk" })] });

function open(bytes: Buffer) {
  const file = join(temporaryFolder("keys"), "jwks.json");
  writeFileSync(file, bytes);
  const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  return openKeys(file, { log, issuers: new Map() });
}

it.for(["utf8", "utf16le"] as const)("reads a key set in %s with a byte order mark", async (encoding) => {
  const keys = await open(Buffer.from(`\uFEFF${KEY_SET}`, encoding));
  expect(await keys({ alg: "ES256" }, { payload: "", signature: "" })).toMatchObject({ type: "public" });
});

it("names the cause for UTF-16 without a mark", async () => {
  await expect(open(Buffer.from(KEY_SET, "utf16le"))).rejects.toThrow("UTF-16 without a byte order mark");
});

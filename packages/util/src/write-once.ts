import { randomBytes } from "node:crypto";
import { link, rm, writeFile } from "node:fs/promises";
import { codeOf } from "./error-code.ts";

/** Creates a private file unless it exists. If several gateways start together, the first one's file wins. */
export async function writeOnce(file: string, text: string): Promise<void> {
  const draft = `${file}.${randomBytes(4).toString("hex")}`;
  await writeFile(draft, text, { mode: 0o600 });
  try {
    await link(draft, file);
  } catch (error) {
    if (codeOf(error) !== "EEXIST") throw error;
  } finally {
    await rm(draft);
  }
}

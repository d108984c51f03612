// The entities of a gateway, and how a client connects to it: for programs too, which cannot load what belongs to
// tests.
import { createHmac } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { lookup, textOf } from "@amqp/codec10";
import { temporaryFolder } from "../owned.ts";
import type { Transactor } from "../transactor.ts";

/** A queue as the emulator's Config.json has it. */
export interface QueueEntry {
  readonly Name: string;
  readonly Properties?: Readonly<Record<string, unknown>>;
}

/** The file that AMQP_SERVICEBUS_CONFIG names. */
export function entityFile(Queues: readonly QueueEntry[], Topics: readonly object[] = []): string {
  const file = join(temporaryFolder("amqp-entities"), "Config.json");
  writeFileSync(file, JSON.stringify({ UserConfig: { Namespaces: [{ Name: "sbemulatorns", Queues, Topics }] } }));
  return file;
}

/** The connection string that Microsoft's emulator has too, but for the port. */
export function connectionString(port: number, key = "SAS_KEY_VALUE", name = "RootManageSharedAccessKey"): string {
  const login = `SharedAccessKeyName=${name};SharedAccessKey=${key}`;
  return `Endpoint=sb://127.0.0.1:${port};${login};UseDevelopmentEmulator=true`;
}

/** A token for the whole namespace, by default with the emulator's key. */
export function tokenFor(
  port: number,
  key = "SAS_KEY_VALUE",
  name = "RootManageSharedAccessKey",
  seconds = 3_600,
): { readonly audience: string; readonly token: string } {
  const audience = `sb://127.0.0.1:${port}/`;
  const resource = encodeURIComponent(audience);
  const expiry = Math.round(Date.now() / 1_000) + seconds;
  const signature = createHmac("sha256", key).update(`${resource}\n${expiry}`).digest("base64");
  const fields = `sr=${resource}&sig=${encodeURIComponent(signature)}&se=${expiry}&skn=${name}`;
  return { audience, token: `SharedAccessSignature ${fields}` };
}

/** Puts that token and waits for the answer, as Microsoft's SDKs do: until then the gateway may refuse links. */
export const putToken =
  (port: number, keyName?: string, seconds?: number) =>
  async (client: Transactor): Promise<void> => {
    const { audience, token } = tokenFor(port, undefined, keyName, seconds);
    const answers = await client.receiver("$cbs", 1);
    await client.request("$cbs", {
      applicationProperties: [
        ["operation", "put-token"],
        ["type", "servicebus.windows.net:sastoken"],
        ["name", audience],
      ],
      body: { type: "amqp-value", value: token },
    });
    const { applicationProperties: answer } = (await client.take(answers)).message;
    if (lookup(answer, "status-code") !== 202)
      throw new Error(`the token was refused: ${textOf(lookup(answer, "status-description"))}`);
  };

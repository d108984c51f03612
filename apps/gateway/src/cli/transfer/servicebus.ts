/** `amqp-gateway servicebus export`: writes the entities of an Azure Service Bus namespace as Config.json. */
import { writeFileSync } from "node:fs";
import { print, printError, withProgress } from "../output.ts";

/** Writes the namespace's entities to a file or to standard output. @throws BootError */
export async function writeEntities(connection: string, file: string | undefined): Promise<void> {
  const { exportNamespace } = await import("@amqp/admin/servicebus-export");
  const { config, notes } = await withProgress("reading the namespace", () => exportNamespace(connection));
  for (const note of notes) printError(`note: ${note}`);
  const text = JSON.stringify(config, undefined, 2);
  if (file === undefined) print(text);
  else writeFileSync(file, `${text}\n`);
}

// The examples of docs/users/amqp10*.md work as pasted: they are run as they stand there, against a gateway.
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, it } from "vitest";
import { openChannel } from "../../harness/amqplib/session.ts";
import { target } from "../../harness/gateways/target.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { missing } from "../../harness/script.ts";

const PYTHON = "/usr/bin/python3";
const reason = missing("qpid-proton", [PYTHON, "-c", "import proton"]);
let folder: string;

beforeAll(async () => {
  // Beneath e2e, where rhea is installed.
  folder = await mkdtemp(`${fileURLToPath(new URL("../..", import.meta.url))}/.docs-`);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

it.for([
  ["amqp10", "js", process.execPath, "example.mjs", ["stored", "1 hello"]],
  ["amqp10", "python", PYTHON, "example.py", ["1 hello"]],
  ["amqp10-subscriptions", "js", process.execPath, "subscription.mjs", ["hello"]],
] as const)(
  "the example of %s.md in %s sends and receives",
  async ([document, language, program, file, lines], { skip }) => {
    if (language === "python" && reason !== undefined) skip(reason);
    const channel = await openChannel();
    await channel.assertQueue("orders");
    await channel.assertExchange("news", "topic");
    const docs = await readFile(new URL(`../../../docs/users/${document}.md`, import.meta.url), "utf8");
    const example = new RegExp(`\`\`\`${language}\n([\\s\\S]*?)\`\`\``).exec(docs)?.[1] ?? "";
    const { port } = target();
    await writeFile(`${folder}/${file}`, example.replace("5672", `${port}`));
    const { stdout } = await promisify(execFile)(program, [`${folder}/${file}`], { timeout: PATIENCE });
    expect(stdout.trim().split("\n").sort()).toEqual([...lines].sort());
  },
);

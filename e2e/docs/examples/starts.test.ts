// The manual's first programs in Python and Java run as pasted. `.ci/clients` installs their libraries.
import { execFile, spawn } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, expect, it } from "vitest";
import { missingJava, startJava } from "../../clients/servicebus/java/java.ts";
import { own, temporaryFolder } from "../../harness/owned.ts";
import { missing } from "../../harness/script.ts";
import { connectionString, startNamespace } from "../../harness/servicebus/namespace.ts";
import { blocks, root } from "../readme/documents.ts";

const run = promisify(execFile);
const JAVA = new URL("../../clients/servicebus/java/", import.meta.url);
const AZURE = join(root, "e2e/clients/servicebus/python/.packages");
const CELERY = join(root, "e2e/clients/rabbitmq/.packages/celery/bin/python");
let port = 0;

beforeAll(async () => {
  ({ port } = await startNamespace([{ Name: "orders" }], { args: ["--profile", "rabbitmq"] }));
});

function codeIn(page: string, language: string): string {
  const block = blocks.find((each) => each.document === join("docs/users", page) && each.language === language);
  if (block === undefined) throw new Error(`${page} has no example in ${language}`);
  return block.code.replace("5672", `${port}`);
}

function save(name: string, code: string): string {
  const file = join(temporaryFolder("amqp-start"), name);
  writeFileSync(file, code);
  return file;
}

it.skipIf(missing("azure-servicebus", ["test", "-d", AZURE]) !== undefined)("Service Bus in Python", async () => {
  const env = { PYTHONPATH: AZURE, CONNECTION: connectionString(port) };
  const { stdout } = await run("/usr/bin/python3", ["-B", "-c", codeIn("servicebus-clients.md", "python")], { env });
  expect(stdout).toBe("hello\n");
});

it.skipIf(missingJava(JAVA) !== undefined)("Service Bus in Java", async () => {
  const file = save("Hello.java", codeIn("servicebus-clients.md", "java"));
  expect(await startJava(JAVA, connectionString(port), [], file).next()).toBe("hello");
});

it.skipIf(missing("Celery", ["test", "-x", CELERY]) !== undefined)("Celery", async () => {
  const cwd = dirname(save("tasks.py", codeIn("clients.md", "python")));
  await run(CELERY, ["tasks.py"], { cwd });
  const worker = spawn(CELERY, ["-m", "celery", "-A", "tasks", "worker", "--pool", "solo"], { cwd });
  own(worker);
  let log = "";
  worker.stderr.on("data", (chunk: Buffer) => {
    log += chunk.toString();
  });
  await expect.poll(() => log).toContain("hello Ada");
});

it("Spring Boot's lines are those of the application that the framework tests run", () => {
  const application = readFileSync(join(root, "examples/spring/amqp091/src/main/java/example/Shop.java"), "utf8");
  expect(application.replace(/^ {2}/gm, "")).toContain(codeIn("clients.md", "java"));
});

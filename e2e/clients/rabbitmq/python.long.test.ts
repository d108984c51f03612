// Python frameworks that need the RabbitMQ profile, unchanged. install.sh provides Celery.
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { ownTarget } from "../../harness/gateways/target.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { missing, runScript } from "../../harness/script.ts";

ownTarget({ AMQP_PROFILE: "rabbitmq" });

const beside = (path: string) => fileURLToPath(new URL(path, import.meta.url));

it.for([
  ["celery", beside(".packages/celery/bin/python")],
  ["aio_pika", "/usr/bin/python3"],
] as const)("%s works", async ([name, python], { skip }) => {
  const reason = missing(name, [python, "-c", `import ${name}`]);
  skip(reason !== undefined, reason);
  const script = new URL(`python/${name}_checks.py`, import.meta.url).href;
  const env = { PYTHONPATH: beside("../amqp091/python"), RESULTS_FOLDER: temporaryFolder("results") };
  const { checks, code, stderr } = await runScript(python, script, env);
  expect(checks, stderr).toEqual([{ check: expect.any(String), ok: true }]);
  expect(code, stderr).toBe(0);
});

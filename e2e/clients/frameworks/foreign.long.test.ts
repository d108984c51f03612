// Frameworks of other languages, unchanged, as Debian packages them, on a gateway with AMQP_NAMES=escaped: each script
// is what one of their users would write.
import { fileURLToPath } from "node:url";
import { describe, expect, it } from "vitest";
import { ownTarget } from "../../harness/gateways/target.ts";
import { missing, runScript } from "../../harness/script.ts";

ownTarget({ AMQP_NAMES: "escaped" });

const PYTHON = "/usr/bin/python3";
/** The scripts' common helpers. */
const PYTHONPATH = fileURLToPath(new URL("../amqp091/python", import.meta.url));

describe.each([
  ["Celery", PYTHON, "python/celery_checks.py", [PYTHON, "-c", "import celery"], 7],
  ["aio-pika", PYTHON, "python/aio_pika_checks.py", [PYTHON, "-c", "import aio_pika"], 4],
  ["oslo.messaging", PYTHON, "python/oslo_checks.py", [PYTHON, "-c", "import oslo_messaging"], 4],
  ["AnyEvent::RabbitMQ", "perl", "perl/anyevent_checks.pl", ["perl", "-MAnyEvent::RabbitMQ", "-e", "1"], 8],
  [
    "Symfony Messenger",
    "php",
    "php/messenger_checks.php",
    [
      "php",
      "-r",
      "exit(extension_loaded('amqp') && is_dir('/usr/share/php/Symfony/Component/Messenger/Bridge/Amqp') ? 0 : 1);",
    ],
    4,
  ],
] as const)("%s", (name, program, script, command, count) => {
  const reason = missing(name, command);

  it("does a real workload", async ({ skip }) => {
    if (reason !== undefined) skip(reason);
    const file = new URL(script, import.meta.url).href;
    const { checks, code, stderr } = await runScript(program, file, { PYTHONPATH });
    expect(
      checks.filter(({ ok }) => !ok),
      stderr,
    ).toEqual([]);
    expect(checks.length, stderr).toBe(count);
    expect(code, stderr).toBe(0);
  });
});

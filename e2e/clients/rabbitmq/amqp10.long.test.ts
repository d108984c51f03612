// RabbitMQ's own AMQP 1.0 clients, each through the same scenario. `.ci/clients` downloads them.
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { ownTarget, target } from "../../harness/gateways/target.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { missing } from "../../harness/script.ts";
import { GO_BUILD_TIMEOUT_MS, GO_ENV } from "../go/go.ts";

const FOLDER = join(import.meta.dirname, "amqp10");
const python = (version: string) => ({ PYTHONPATH: `.packages/python-${version}`, PYTHONDONTWRITEBYTECODE: "1" });

const EXPECTED = `wrong password: refused
unknown virtual host: refused
other type of queue: refused
missing queue: refused
unbound key: released
bound key: accepted
received: order order.paid
purged: 1
after unbind: released
deleted queue: refused
`;

ownTarget({ AMQP_PROFILE: "rabbitmq", AMQP_USER: "guest:guest", AMQP_LOGIN_DELAY: "0" });

describe.skipIf(missing("RabbitMQ's clients", ["test", "-d", join(FOLDER, ".packages")]))("RabbitMQ's client", () => {
  it.each<[string, string, string[], object]>([
    ["python-1", "python3", ["scenario1.py"], python("1.0.1")],
    ["python-2", "python3", ["scenario2.py"], python("2.0.0b2")],
    ["java", "java", ["-XX:TieredStopAtLevel=1", "-cp", ".packages/*", "Scenario.java"], {}],
    ["go", "go", ["-C", "go", "run", "."], { ...GO_ENV, GOMAXPROCS: "4" }],
  ])(
    "for %s declares, sends, receives and is refused",
    { timeout: GO_BUILD_TIMEOUT_MS },
    async (name, program, args, env) => {
      const options = {
        cwd: FOLDER,
        env: { ...process.env, ...env },
        timeout: name === "go" ? GO_BUILD_TIMEOUT_MS : PATIENCE,
      };
      const { stdout } = await promisify(execFile)(program, [...args, `${target().port}`, `scenario-${name}`], options);
      expect(stdout).toBe(EXPECTED);
    },
  );
});

// The manual's Spring Boot applications, and a program on amqp091-go. `.ci/clients` downloads their libraries.
import { execFile } from "node:child_process";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { missing } from "../../harness/script.ts";
import { GO_BUILD_TIMEOUT_MS, GO_ENV, missingGo } from "../go/go.ts";

const run = promisify(execFile);
const SPRING = join(import.meta.dirname, "../../../examples/spring");
const missingSpring = missing("Spring Boot", ["test", "-d", join(SPRING, "amqp10/.packages")]);

it.skipIf(missingSpring !== undefined).each([
  ["amqp091", "spring.rabbitmq.port", undefined],
  ["amqp10", "spring.amqp.rabbitmq.port", "amqp-1.0"],
])("a Spring Boot application declares, sends and listens over %s", async (folder, property, protocol) => {
  const { port, lines } = await bootGateway({ args: ["--profile", "rabbitmq", "--user", "guest:guest"] });
  const [classes, options] = [temporaryFolder("amqp-spring"), { cwd: join(SPRING, folder), timeout: 2 * PATIENCE }];
  const path = ["-cp", `.packages/*${delimiter}${classes}`];
  await run("javac", ["-J-XX:TieredStopAtLevel=1", ...path, "-d", classes, "src/main/java/example/Shop.java"], options);
  const { stdout } = await run(
    "java",
    ["-XX:TieredStopAtLevel=1", ...path, "example.Shop", `--${property}=${port}`],
    options,
  );
  expect(stdout).toContain("invoiced order 1");
  const opened = lines.filter(({ msg }) => msg === "connection opened");
  expect(new Set(opened.map((line) => line.protocol))).toEqual(new Set([protocol]));
});

it.skipIf(missingSpring !== undefined)("Spring AMQP's delivery time delays a job in a quorum queue", async () => {
  const { port } = await bootGateway({ args: ["--profile", "rabbitmq"] });
  const program = join(import.meta.dirname, "java/DeliveryTime.java");
  const { stdout } = await run("java", ["-XX:TieredStopAtLevel=1", "-cp", ".packages/*", program, `${port}`], {
    cwd: join(SPRING, "amqp091"),
    timeout: 2 * PATIENCE,
  });
  expect(stdout.match(/^received .*/gm)?.sort()).toEqual(["received overdue", "received soon"]);
});

it.skipIf(missingGo() !== undefined)("amqp091-go closes cleanly", { timeout: GO_BUILD_TIMEOUT_MS }, async () => {
  const env = { ...process.env, ...GO_ENV, GOMAXPROCS: "4" };
  const { stdout } = await run("go", ["run", ".", (await bootGateway()).url], {
    cwd: join(import.meta.dirname, "go"),
    env,
  });
  expect(stdout).toBe("true hello\n0 failures\n");
});

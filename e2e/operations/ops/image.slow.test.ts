// The image as its users run it: with its own ports, user and volume, and with commands beside the gateway.
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { entityFile } from "../../harness/servicebus/entity-file.ts";
import { Image, withoutBuildah } from "./image.ts";
import { run } from "./tools.ts";

afterAll(releaseAll);

/** Runs the commands while the gateway serves, and then expects an orderly stop. */
const serving = (commands: string): string => `
  $ENTRYPOINT & gateway=$!
  rabbitmqctl await_startup --timeout ${PATIENCE / 1000}
  $HEALTHCHECK
  ${commands}
  kill $gateway
  wait $gateway`;

/** A port that listens only on 127.0.0.1 refuses this address, as it would a published port. */
const PAGE = `node -e 'fetch("http://127.0.0.2:15672").then(({ status }) => console.log("page", status))'`;

describe.skipIf(withoutBuildah)("the image", () => {
  let image: Image;
  beforeAll(() => {
    image = new Image();
  }, 10 * PATIENCE);

  it("stands in for RabbitMQ's with only the profile, and keeps its data over a restart", () => {
    const first = serving(`id -u\n${PAGE}\namqp-gateway config\namqp-gateway check\nrabbitmqctl add_user app secret`);
    const output = image.run(
      { AMQP_PROFILE: "rabbitmq" },
      `${first}\n${serving("rabbitmqctl list_users")}\n! $HEALTHCHECK`,
    );
    for (const line of [
      /^1000$/m,
      /^page 200$/m,
      /^management-port = "?15672/m,
      /^ok +gateways +1 runs/m,
      /^app\t\[\]$/m,
    ])
      expect(output).toMatch(line);
    expect(output).not.toContain("would not start");
  });

  it("stands in for Microsoft's emulator with only a Config.json", () => {
    const folder = temporaryFolder("emulator");
    copyFileSync(entityFile([{ Name: "orders" }]), join(folder, "Config.json"));
    run("chmod", ["-R", "a+rX", folder]);
    const output = image.run({}, serving("amqp-gateway config\namqp-gateway check"), [
      `${folder}:/ServiceBus_Emulator/ConfigFiles:ro`,
    ]);
    expect(output).toContain("serving Azure Service Bus: 1 queues, 0 topics");
    expect(output).not.toContain("would not start");
  });

  it("serves the page to other containers when it has a login", () => {
    expect(image.run({ AMQP_USER: "admin:secret", AMQP_MANAGEMENT_PORT: "15672" }, serving(PAGE))).toContain(
      "page 200",
    );
  });

  it("names the profile to somebody who has set only RabbitMQ's login", () => {
    const output = image.run({ RABBITMQ_DEFAULT_USER: "app", RABBITMQ_DEFAULT_PASS: "secret" }, "! $ENTRYPOINT");
    expect(output).toContain("set AMQP_PROFILE=rabbitmq");
    expect(output).not.toContain("ANONYMOUS");
  });
});

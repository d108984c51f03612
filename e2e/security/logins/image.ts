// A gateway with the defaults of the image that replaces RabbitMQ's, on loopback.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { etcRabbitMq } from "../../harness/containers/etc-rabbitmq.ts";
import type { BootedGateway, BootOptions } from "../../harness/gateways/booted.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { temporaryFolder } from "../../harness/owned.ts";

/** `conf` is the mounted rabbitmq.conf. */
export function inImage(conf: string, { env, args = [], ...options }: BootOptions = {}): BootOptions {
  const etc = etcRabbitMq();
  writeFileSync(join(etc, "rabbitmq.conf"), conf);
  return {
    ...options,
    env: { AMQP_IMAGE_DEFAULTS: "1", AMQP_PROFILE: "rabbitmq", AMQP_LOGIN_DELAY: "0", ETC_RABBITMQ: etc, ...env },
    args: ["--management-host=127.0.0.1", "--management-port=0", "--queue-trouble-after=1", ...args],
  };
}

export function definitionsFile(definitions: object): string {
  const path = join(temporaryFolder("definitions"), "definitions.json");
  writeFileSync(path, JSON.stringify(definitions));
  return path;
}

export function httpOf(gateway: Pick<BootedGateway, "lines">, login?: string): Http {
  return new Http(managementUrl(gateway), login);
}

export async function troublesOf(http: Http, kind: string): Promise<readonly string[]> {
  const troubles: readonly { kind: string; text: string }[] = (await http.get("status")).troubles;
  return troubles.filter((each) => each.kind === kind).map(({ text }) => text);
}

// The same settings admit the same logins, with the same rights, as on the RabbitMQ that record.ts has recorded.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { startProxy } from "../../harness/faults/proxy.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { managementUrl } from "../../harness/gateways/http.ts";
import { temporaryFolder } from "../../harness/owned.ts";
import { allCombinations, type Case, pairsOf, writeSettings } from "./cases.ts";
import { inImage } from "./image.ts";
import { type Admitted, type Broker, observe } from "./observe.ts";

const record: { readonly cases: readonly { settings: Case; admitted: Admitted }[] } = JSON.parse(
  readFileSync(join(import.meta.dirname, "rabbitmq.json"), "utf8"),
);

/** Our exceptions, which docs/reference/differences.md lists, with the logins that each of their cases admits here. */
const EXCEPTIONS: Readonly<Record<string, Readonly<Record<string, Admitted>>>> = {
  "changed settings apply to a default user that nobody has edited": {
    "admin:admin | unset | none | unset | rabbitmq.conf | after another default password": {
      "admin:admin": "local remote; configure write read; administrator",
    },
    "guest:guest | no configure | no users | guest | advanced.config | after no settings": {
      "guest:guest": "local; write read; administrator",
    },
  },
  "the image's default does not open an imported guest to other machines": {
    "unset | no configure | ada and guest | unset | arguments | after no settings": {
      "ada:imported": "local remote; configure write; management",
      "guest:imported": "local; configure write; management",
    },
    "admin:admin | unset | ada and guest | admin and ada | rabbitmq.conf | after the same settings": {
      "ada:imported": "local; configure write; management",
      "guest:imported": "local; configure write; management",
    },
  },
};

const exceptions = new Map(Object.values(EXCEPTIONS).flatMap((cases) => Object.entries(cases)));
const cases = new Map(record.cases.map((each) => [Object.values(each.settings).join(" | "), each]));

async function start(settings: Case, dataDir: string): Promise<Broker> {
  const env = writeSettings(settings, temporaryFolder("settings"));
  const gateway = await bootGateway(inImage("", { env, dataDir, args: ["--trusted-proxies=127.0.0.1"] }));
  const from = (address: string) => startProxy("127.0.0.1", gateway.port, `PROXY TCP4 ${address} 127.0.0.1 1 5672\r\n`);
  const [local, remote] = [await from("127.0.0.1"), await from("192.0.2.7")];
  return {
    local: `127.0.0.1:${local.port}`,
    remote: `127.0.0.1:${remote.port}`,
    managementUrl: managementUrl(gateway),
    stop: async () => void (await Promise.all([local.close(), remote.close(), gateway.stop()])),
  };
}

it.each([...cases])("%s", async (name, { settings, admitted }) => {
  const dataDir = temporaryFolder("data");
  expect(await observe(settings, (each) => start(each, dataDir))).toEqual(exceptions.get(name) ?? admitted);
});

it("the record has every pair of values", () => {
  const recorded = new Set(record.cases.flatMap(({ settings }) => pairsOf(settings)));
  expect(
    allCombinations()
      .flatMap(pairsOf)
      .filter((pair) => !recorded.has(pair)),
  ).toEqual([]);
});

it("each exception differs from a recorded case", () => {
  for (const [name, admitted] of exceptions) expect(cases.get(name)?.admitted ?? admitted, name).not.toEqual(admitted);
});

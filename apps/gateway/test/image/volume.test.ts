// The image chooses the data folder in which its data is, or will outlive the container.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { needs } from "@amqp/harness/platform.ts";
import { beforeEach, expect, it, vi } from "vitest";
import { withRabbitMqVolume } from "../../src/config/image/volume.ts";
import { gatherSettings } from "../../src/config/sources/gather.ts";
import type { Env } from "../config/parsed.ts";

const [OWN, OUTER, INNER] = ["/data", "/var/lib/rabbitmq", "/var/lib/rabbitmq/mnesia"] as const;
const ADOPTED = `${OUTER}/amqp-gateway`;
const [NAMED, ANONYMOUS] = ["/volumes/mine/_data", `/volumes/${"a".repeat(64)}/_data`];

interface Container {
  readonly mounts?: Env;
  readonly data?: readonly string[];
  readonly readOnly?: string;
  readonly env?: Env;
  readonly flags?: Env;
}

function folderIn({
  mounts = { [OUTER]: NAMED },
  data = [],
  readOnly,
  env,
  flags = {},
}: Container): string | undefined {
  const given = gatherSettings(flags, { AMQP_IMAGE_DEFAULTS: "1", AMQP_DATA_DIR: OWN, ...env });
  const paths = ["/proc/self/mountinfo", ...data, ...data.map((folder) => `${folder}/jetstream`)];
  const table = Object.entries(mounts).map(([target, source]) => `2 1 8:1 ${source} ${target} rw`);
  const spies = [
    vi.spyOn(fs, "existsSync").mockImplementation((path) => paths.includes(String(path))),
    vi.spyOn(fs, "readFileSync").mockReturnValue(table.join("\n")),
    vi.spyOn(fs, "accessSync").mockImplementation((path, mode) => {
      if (path === readOnly && mode === fs.constants.W_OK) throw new Error("EACCES");
    }),
  ];
  syncBuiltinESMExports();
  try {
    return withRabbitMqVolume(given).dataDir?.text;
  } finally {
    for (const spy of spies) spy.mockRestore();
    syncBuiltinESMExports();
  }
}

beforeEach(() => needs("Linux's /dev and /proc"));

it.for<[string, Container, string]>([
  ["no volume", { mounts: {} }, OWN],
  ["RabbitMQ's volume", {}, ADOPTED],
  ["both of RabbitMQ's volumes", { mounts: { [OUTER]: NAMED, [INNER]: NAMED } }, `${INNER}/amqp-gateway`],
  ["an anonymous volume of its own", { mounts: { [OUTER]: NAMED, [OWN]: ANONYMOUS } }, ADOPTED],
  ["a named volume of its own", { mounts: { [OUTER]: NAMED, [OWN]: NAMED } }, OWN],
  [
    "an empty named volume, and data in RabbitMQ's",
    { mounts: { [OUTER]: NAMED, [OWN]: NAMED }, data: [ADOPTED] },
    ADOPTED,
  ],
  ["data in its own folder", { data: [OWN] }, OWN],
  ["data in both folders", { data: [OWN, ADOPTED] }, OWN],
  ["a writable folder in a read-only volume", { data: [ADOPTED], readOnly: OUTER }, ADOPTED],
  ["another AMQP_DATA_DIR", { env: { AMQP_DATA_DIR: "/other" } }, "/other"],
  ["--data-dir", { flags: { dataDir: OWN } }, OWN],
  ["an external NATS server", { env: { NATS_URL: "nats://nats.test" } }, OWN],
  ["the image's defaults turned off", { env: { AMQP_IMAGE_DEFAULTS: "0" } }, OWN],
])("with %s", ([, container, expected]) => {
  expect(folderIn(container)).toBe(expected);
});

it.for([{ readOnly: OUTER }, { readOnly: ADOPTED, data: [ADOPTED] }])("refuses to start with %j", (container) => {
  expect(() => folderIn(container)).toThrow("cannot write");
});

// Property values keep their type and meaning in filters, actions, the rule manager, the administration API and
// Config.json. Each value is given in the bytes that Microsoft's SDKs write.
import { randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  type Described,
  decodeValue,
  type Entries,
  encodeMessage,
  encodeValue,
  lookup,
  Message,
  typed,
  type Value,
} from "@amqp/codec10";
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { start } from "../harness/gateways/command.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { connectionString, entityFile, manage, putToken, startNamespace } from "../harness/servicebus/namespace.ts";
import { Transactor } from "../harness/transactor.ts";

const bytes = (hex: string): Value => decodeValue(Buffer.from(hex, "hex"));
/** The described types of the SDKs for .NET and Java. */
const described = (name: string, hex: string): string => {
  const descriptor = Buffer.from(`com.microsoft:${name}`);
  return `00a3${descriptor.length.toString(16)}${descriptor.toString("hex")}${hex}`;
};

interface Row {
  readonly hex: string;
  /** The nearest value of the same type. */
  readonly other: string;
  /** A filter that takes the first, and not the other. */
  readonly filter: string;
  /** An expression that makes the other from the first, and its result if that is written differently. */
  readonly action: readonly [expression: string, hex?: string];
  /** How the administration API shows it in a correlation filter. */
  readonly shown: string;
}

const PLUS_ONE = ["x + 1"] as const;
const GUID = "0a1b2c3d-0000-4000-8000-00000000000f";
const TYPES: Readonly<Record<string, Row>> = {
  string: { hex: "a10135", other: "a1023535", filter: "x = '5'", action: ["x + x"], shown: "string 5" },
  bool: { hex: "41", other: "42", filter: "x = TRUE", action: ["FALSE"], shown: "boolean true" },
  byte: { hex: "50c8", other: "50c9", filter: "x = 200", action: PLUS_ONE, shown: "int 200" },
  sbyte: { hex: "51fb", other: "51fc", filter: "x = -5", action: PLUS_ONE, shown: "int -5" },
  short: { hex: "61fffb", other: "61fffc", filter: "x = -5", action: PLUS_ONE, shown: "int -5" },
  ushort: { hex: "60fffb", other: "60fffc", filter: "x = 65531", action: PLUS_ONE, shown: "int 65531" },
  int: { hex: "5405", other: "5406", filter: "x = 5", action: PLUS_ONE, shown: "int 5" },
  uint: {
    hex: "70ee6b2800",
    other: "70ee6b2801",
    filter: "x = 4000000000",
    action: PLUS_ONE,
    shown: "double 4000000000",
  },
  "small long": { hex: "5505", other: "5506", filter: "x = 5", action: PLUS_ONE, shown: "long 5" },
  long: {
    hex: "810020000000000001",
    other: "810020000000000000",
    filter: "x = 9007199254740993",
    action: ["x - 1"],
    shown: "long 9007199254740993",
  },
  ulong: { hex: "5305", other: "5306", filter: "x LIKE '5'", action: ["6"], shown: "int 5" },
  float: { hex: "723f000000", other: "723fc00000", filter: "x = 0.5", action: PLUS_ONE, shown: "double 0.5" },
  double: {
    hex: "823fe0000000000000",
    other: "823ff8000000000000",
    filter: "x = 0.5",
    action: PLUS_ONE,
    shown: "double 0.5",
  },
  "decimal of .NET": {
    hex: "940c3e00000000000000000000000000c3",
    other: "940c3e00000000000000000000000000cd",
    filter: "x > 19 AND x < 20",
    action: ["x + 1", "94303e00000000000000000000000000cd"],
    shown: "double 19.5",
  },
  "negative decimal of .NET": {
    hex: "948c3a0000000000000000000000000001",
    other: "940c400000000000000000000000000000",
    filter: "x * 1000 = -1",
    action: ["x * 1000", "94b0400000000000000000000000000001"],
    shown: "double -0.001",
  },
  "decimal of .NET with 20 digits": {
    hex: "940c400000000000008ac7230489e80001",
    other: "940c400000000000008ac7230489e80002",
    filter: "x % 10 = 1",
    action: ["x + 1", "9430400000000000008ac7230489e80002"],
    shown: "double 10000000000000000000",
  },
  "decimal of Python": {
    hex: "94303e00000000000000000000000000c3",
    other: "94303e00000000000000000000000000cd",
    filter: "x > 19 AND x < 20",
    action: PLUS_ONE,
    shown: "double 19.5",
  },
  char: { hex: "7300000061", other: "7300000062", filter: "x = 97", action: ["'b'"], shown: "string a" },
  Guid: {
    hex: `98${GUID.replaceAll("-", "")}`,
    other: `98${"0".repeat(32)}`,
    filter: `x = '${GUID}'`,
    action: [`'${"0".repeat(32)}'`],
    shown: `string ${GUID}`,
  },
  DateTime: {
    hex: "830000019b76daa800",
    other: "830000019b76daa801",
    filter: "x LIKE '2026-01-01T00:00:00.000%'",
    action: ["'2026-01-01T00:00:00.001Z'"],
    shown: "dateTime 2026-01-01T00:00:00.000Z",
  },
  DateTimeOffset: {
    hex: described("datetime-offset", "8108de48c8b4f80000"),
    other: described("datetime-offset", "8108de48c8b4f82710"),
    filter: "x LIKE '2026-01-01T00:00:00.000%'",
    action: ["'2026-01-01T00:00:00.001Z'"],
    shown: "dateTime 2026-01-01T00:00:00.000Z",
  },
  TimeSpan: {
    hex: described("timespan", "810000000023c34600"),
    other: described("timespan", "810000000047868c00"),
    filter: "x LIKE '00:01:00'",
    action: ["x + x"],
    shown: "duration PT60.000S",
  },
  Uri: {
    hex: described("uri", "a103613a62"),
    other: described("uri", "a103613a63"),
    filter: "x LIKE 'a:b'",
    action: ["'a:c'"],
    shown: "string a:b",
  },
};

let port = 0;
let admin: ServiceBusAdministrationClient;
let client: Transactor;

beforeAll(async () => {
  ({ port } = await startNamespace([]));
  admin = new ServiceBusAdministrationClient(connectionString(port));
  client = await Transactor.connect(port, putToken(port));
});
afterAll(() => client.destroy());

/** A new topic, whose subscription `s` has no rule. */
async function openTopic(): Promise<string> {
  const { name } = await admin.createTopic(randomUUID());
  await admin.createSubscription(name, "s");
  await admin.deleteRule(name, "s", "$Default");
  return name;
}

/** Sends the values as the property `x`, and resolves to those that the subscription `s` gets, encoded. */
async function taken(topic: string, values: readonly string[], through: Transactor = client): Promise<string[]> {
  const link = await through.sender(topic);
  for (const hex of values)
    await through.sendOctets(
      link,
      encodeMessage({ applicationProperties: [["x", bytes(hex)]], body: Buffer.alloc(1) }),
    );
  const body = { "from-sequence-number": 1n, "message-count": 10 };
  const { messages = [] } = await manage(through, `${topic}/Subscriptions/s`, "peek-message", body);
  return (messages as readonly Value[]).map((each) => {
    const octets = lookup((each as { value: Entries }).value, "message") as Uint8Array;
    return hexOf(lookup(new Message(octets).applicationProperties, "x") ?? null);
  });
}

function hexOf(value: Value): string {
  return Buffer.from(encodeValue(value)).toString("hex");
}

async function administer(path: string, method = "GET", description?: string): Promise<Response> {
  const headers = { authorization: tokenFor(port).token };
  const body = description && `<entry xmlns="http://www.w3.org/2005/Atom"><content>${description}</content></entry>`;
  return await fetch(`http://127.0.0.1:${port}/${path}`, { method, headers, body: body ?? null });
}

/** Creates a correlation rule as the administration clients write it. */
function putRule(topic: string, type: string, text: string): Promise<Response> {
  const value = `<Value i:type="l28:${type}" xmlns:l28="http://www.w3.org/2001/XMLSchema">${text}</Value>`;
  const pair = `<KeyValueOfstringanyType><Key>x</Key>${value}</KeyValueOfstringanyType>`;
  const filter = `<Filter i:type="CorrelationFilter"><Properties>${pair}</Properties></Filter>`;
  const rule = `<RuleDescription xmlns:i="http://www.w3.org/2001/XMLSchema-instance">${filter}</RuleDescription>`;
  return administer(`${topic}/Subscriptions/s/Rules/r`, "PUT", rule);
}

/** The value in the subscription's only rule, as the rule manager lists it. */
async function listed(topic: string): Promise<string> {
  const { rules } = await manage(client, `${topic}/Subscriptions/s`, "enumerate-rules", { skip: 0, top: 1 });
  // Cast: the answer's layout is known only at run time.
  const [{ value: entry }] = rules as unknown as [{ value: Entries }];
  const [filter] = (lookup(entry, "rule-description") as Described).value as [Described];
  const { value: properties } = (filter.value as readonly Value[]).at(-1) as { value: Entries };
  return hexOf(lookup(properties, "x") ?? null);
}

describe.each(Object.entries(TYPES))("a property of the type %s", (_, { hex, other, filter, action, shown }) => {
  it("has its value in a SQL filter, and keeps its type in an action", async () => {
    const topic = await openTopic();
    await admin.createRule(topic, "s", "r", { sqlExpression: filter }, { sqlExpression: `SET x = ${action[0]}` });
    expect(await taken(topic, [other, hex])).toEqual([action[1] ?? other]);
  });

  it("is matched and listed by a rule manager's correlation filter", async () => {
    const topic = await openTopic();
    const correlation = typed("map", [["properties", typed("map", [["x", bytes(hex)]])]]);
    const rule = { "rule-name": "r", "rule-description": typed("map", [["correlation-filter", correlation]]) };
    expect(await manage(client, `${topic}/Subscriptions/s`, "add-rule", rule)).toMatchObject({ statusCode: 200 });
    expect(await taken(topic, [other, hex])).toEqual([hex]);
    expect(await listed(topic)).toBe(hex);
    const xml = await (await administer(`${topic}/Subscriptions/s/Rules/r`)).text();
    expect(/d6p1:(\w+)"[^>]*>([^<]*)/.exec(xml)?.slice(1).join(" ")).toBe(shown);
  });
});

describe("a value of the administration API", () => {
  const ROWS = [
    ["string", "5", "string"],
    ["boolean", "1", "bool"],
    ["int", "5", "int"],
    ["long", "9007199254740993", "long"],
    ["double", "0.5", "double"],
    ["dateTime", "2026-01-01T01:00:00.0000000+01:00", "DateTime"],
    // Python writes a naive datetime without a zone, and sends it in messages as UTC.
    ["dateTime", "2026-01-01T00:00:00", "DateTime"],
    ["duration", "PT1M", "TimeSpan"],
  ] as const;

  it("matches, is listed with its type, and still matches after an export to Config.json", async () => {
    vi.stubEnv("TZ", "Asia/Tokyo");
    onTestFinished(() => void vi.unstubAllEnvs());
    const topics: (readonly [string, Row])[] = [];
    for (const [type, text, name] of ROWS) {
      const [topic, row] = [await openTopic(), TYPES[name] as Row];
      expect((await putRule(topic, type, text)).status).toBe(201);
      expect([await taken(topic, [row.other, row.hex]), await listed(topic)], text).toEqual([[row.hex], row.hex]);
      topics.push([topic, row]);
    }
    const file = join(temporaryFolder("amqp-export"), "Config.json");
    const exported = await start(["servicebus", "export", file], { SERVICEBUS_CONNECTION: connectionString(port) }).end;
    expect(exported).toMatchObject({ code: 0, err: expect.stringContaining("has a value with a type") });
    const copy = await serving(file);
    for (const [topic, { hex, other }] of topics) expect(await taken(topic, [other, hex], copy)).toEqual([hex]);
  });

  it.each([
    ["boolean", "yes"],
    ["duration", "soon"],
  ])("is refused if it is no %s", async (type, text) => {
    expect((await putRule(await openTopic(), type, text)).status).toBe(400);
  });
});

it("a number in Config.json keeps all its digits, and 2.0 matches a double", async () => {
  const topic = (Name: string, x: string): object => {
    const Properties = { FilterType: "Correlation", CorrelationFilter: { Properties: { x } } };
    return { Name, Subscriptions: [{ Name: "s", Rules: [{ Name: "r", Properties }] }] };
  };
  const file = entityFile([], [topic("long", "#9007199254740993"), topic("double", "#2.0")]);
  writeFileSync(file, readFileSync(file, "utf8").replace(/"#(.*?)"/g, "$1"));
  const own = await serving(file);
  const { hex, other } = TYPES.long as Row;
  expect(await taken("long", [other, hex], own)).toEqual([hex]);
  expect(await taken("double", ["824000000000000000", "824004000000000000"], own)).toEqual(["824000000000000000"]);
});

async function serving(file: string): Promise<Transactor> {
  const { port } = await startNamespace([], { env: { AMQP_SERVICEBUS_CONFIG: file } });
  const own = await Transactor.connect(port, putToken(port));
  onTestFinished(() => own.destroy());
  return own;
}

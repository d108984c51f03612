// @amqp/codec10 against qpid-proton's codec, both ways: any value, and whole connections between two proton engines
// whose every frame is decoded and encoded anew on its way.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import {
  decodeValue,
  elements,
  encodeFrame,
  encodeMessage,
  encodeProtocolHeader,
  encodeValue,
  type Frame,
  FrameReader,
  Message,
  type ProtocolId,
  typed,
  typeOf,
  type Value,
} from "@amqp/codec10";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { anyValue } from "../../../packages/codec10/test/arbitraries.ts";
import { type Check, missing } from "../../harness/script.ts";

const PYTHON = "/usr/bin/python3";
const script = (name: string) => fileURLToPath(new URL(`python/${name}`, import.meta.url));
const reason = missing("qpid-proton", [PYTHON, "-c", "import proton"]);

/** A value's type and content as proton_values.py tells them. */
type Tree = readonly [type: string, content: string | readonly Tree[]];

function tree(value: Value): Tree {
  const type = typeOf(value);
  const native = typeof value !== "object" || value === null || !("type" in value);
  const it = (native ? { value } : value) as { value: never; descriptor: Value };
  const hex = (octets: Uint8Array) => Buffer.from(octets).toString("hex");
  switch (type) {
    case "described":
      return [type, [tree(it.descriptor), tree(it.value)]];
    case "list":
      return [type, (it.value as readonly Value[]).map(tree)];
    case "map":
      return [type, (it.value as readonly (readonly [Value, Value])[]).flat().map(tree)];
    case "array":
      return [type, elements(it.value).map(tree)];
    case "null":
      return [type, ""];
    case "boolean":
      return ["bool", String(it.value)];
    case "binary":
    case "decimal32":
    case "decimal64":
    case "decimal128":
      return [type, hex(it.value)];
    case "float":
    case "double":
      return [type, hex(encodeValue(typed(type, it.value)).subarray(1))];
    default:
      return [type, String(it.value)];
  }
}

/**
 * proton takes lists, maps, arrays and described values for a value, but not for a descriptor. A described value that
 * is the value of another one swallows what follows it in a list.
 */
function readableByProton([type, content]: Tree): boolean {
  if (typeof content === "string") return true;
  const [first, second] = content;
  const isDescribedWell = typeof first?.[1] === "string" && second?.[0] !== "described";
  return content.every(readableByProton) && (type !== "described" || isDescribedWell);
}

describe("qpid-proton", () => {
  it("reads any value as what it is, and writes it as we read it", async ({ skip }) => {
    if (reason !== undefined) skip(reason);
    const readable = anyValue.filter(({ value }) => readableByProton(tree(value)));
    await fc.assert(
      fc.property(fc.array(readable, { minLength: 1, maxLength: 100 }), (values) => {
        const input = values.map(({ octets }) => octets.toString("hex")).join("\n");
        const output = execFileSync(PYTHON, [script("proton_values.py")], { input, encoding: "utf8" });
        const lines = output.trimEnd().split("\n");
        for (const [index, { value, octets }] of values.entries()) {
          const theirs = JSON.parse(lines[index] ?? "") as { read: number; tree: Tree; octets: string };
          expect(theirs.tree).toEqual(tree(value));
          expect(theirs.read).toBe(octets.length);
          expect(tree(decodeValue(Buffer.from(theirs.octets, "hex")))).toEqual(tree(value));
        }
      }),
      { numRuns: 10 },
    );
  });

  it.for([false, true])("understands itself through our codec (all fields written: %s)", async (padded, { skip }) => {
    if (reason !== undefined) skip(reason);
    const { checks, seen } = await relay(padded);
    expect(checks.filter(({ ok }) => !ok)).toEqual([]);
    expect(checks.length).toBeGreaterThan(130);
    expect([...seen].sort()).toEqual([
      "attach",
      "begin",
      "close",
      "detach",
      "disposition",
      "end",
      "flow",
      "open",
      "sasl-init",
      "sasl-mechanisms",
      "sasl-outcome",
      "transfer",
    ]);
  });
});

interface Octets {
  readonly from: string;
  readonly octets: string;
}

/** Runs proton_relay.py and carries the octets of its two engines; returns its checks and the performatives seen. */
async function relay(padded: boolean): Promise<{ checks: Check[]; seen: Set<string> }> {
  const child = spawn(PYTHON, [script("proton_relay.py")], { stdio: ["pipe", "pipe", "inherit"] });
  const closed = once(child, "close");
  const carriers = new Map<string, Carrier>();
  const seen = new Set<string>();
  const checks: Check[] = [];
  for await (const text of createInterface({ input: child.stdout })) {
    const line = JSON.parse(text) as Check | Octets;
    if ("check" in line) {
      checks.push(line);
      continue;
    }
    const carrier = carriers.get(line.from) ?? new Carrier(padded, seen);
    carriers.set(line.from, carrier);
    child.stdin.write(`${carrier.carry(Buffer.from(line.octets, "hex")).toString("hex")}\n`);
  }
  await closed;
  expect(child.exitCode).toBe(0);
  return { checks, seen };
}

/** What one of the engines sends, decoded and encoded anew. */
class Carrier {
  readonly #reader = new FrameReader({ maxFrameSize: 4096 });
  readonly #padded: boolean;
  readonly #seen: Set<string>;
  #within = false; // a message whose first frames went by

  constructor(padded: boolean, seen: Set<string>) {
    this.#padded = padded;
    this.#seen = seen;
  }

  carry(octets: Buffer): Buffer {
    const carried: Buffer[] = [];
    this.#reader.push(octets);
    for (let item = this.#next(); item !== undefined; item = this.#next()) carried.push(item);
    return Buffer.concat(carried);
  }

  #next(): Buffer | undefined {
    if (this.#reader.peek() === 0x41) {
      const header = this.#reader.nextHeader();
      return header && encodeProtocolHeader(header.protocolId as ProtocolId);
    }
    const frame = this.#reader.next();
    return frame && this.#again(frame);
  }

  #again({ channel, performative, payload }: Frame): Buffer {
    if (performative === undefined) return encodeFrame(channel);
    this.#seen.add(performative.type);
    if (performative.type === "open") {
      // Our encoding of a frame may be a little longer than proton's: leave room for that.
      const maxFrameSize = performative.maxFrameSize - 96;
      return encodeFrame(channel, { ...performative, maxFrameSize }, payload, { padded: this.#padded });
    }
    const transfer = performative.type === "transfer";
    const whole = transfer && !performative.more && !this.#within;
    if (transfer) this.#within = performative.more;
    return encodeFrame(channel, performative, whole ? messageAgain(payload) : payload, { padded: this.#padded });
  }
}

function messageAgain(octets: Uint8Array): Uint8Array {
  const { header, deliveryAnnotations, messageAnnotations, properties, applicationProperties, body, footer } =
    new Message(octets);
  if (body === undefined) throw new Error("a message without a body");
  const sections = { header, deliveryAnnotations, messageAnnotations, properties, applicationProperties, body, footer };
  return encodeMessage(sections);
}

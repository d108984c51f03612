// On every way in, a client that has shown no right gets little time and memory, takes no user's place, and learns no
// names.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import {
  encodeFrame,
  encodeMessage,
  FrameReader,
  type Performative,
  type PerformativeInput,
  toDescribed,
} from "@amqp/codec10";
import { beforeAll, describe, expect, it } from "vitest";
import { WebSocket } from "ws";
import type { BootedGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { temporaryFolder } from "../harness/owned.ts";
import { until } from "../harness/patience.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { startNamespace } from "../harness/servicebus/namespace.ts";
import * as probe from "./door-probes.ts";

const KEY = "b3duIGtleQ==";
const ADMIN = { user: "admin", password: "secret" };
const MAX_CONNECTIONS = 5;
const MIB = 1024 * 1024;

function start(handshakeSeconds: number): Promise<BootedGateway> {
  const keys = join(temporaryFolder("keys"), "keys.json");
  writeFileSync(keys, JSON.stringify({ RootManageSharedAccessKey: { key: KEY, rights: ["Manage"] } }));
  const env = {
    AMQP_USER: "admin:secret",
    AMQP_SERVICEBUS_KEYS: keys,
    AMQP_SERVICEBUS_ADMIN_PORT: "none",
    AMQP_MAX_CONNECTIONS: `${MAX_CONNECTIONS}`,
    AMQP_HANDSHAKE_TIMEOUT: `${handshakeSeconds}`,
    AMQP_LOGIN_DELAY: "0",
  };
  return startNamespace([{ Name: "orders" }], { env, args: ["--management-port=0", "--queue-trouble-after=1"] });
}

interface Wire {
  send(bytes: Uint8Array): void;
  close(): void;
  readonly received: Buffer[];
  isClosed: boolean;
}

async function dial(port: number, transport: "TCP" | "WebSocket"): Promise<Wire> {
  const socket = transport === "TCP" ? connect(port, "127.0.0.1") : new WebSocket(`ws://127.0.0.1:${port}/`, ["amqp"]);
  const wire: Wire = {
    send: (bytes) => void (socket instanceof WebSocket ? socket.send(bytes) : socket.write(bytes)),
    close: () => void (socket instanceof WebSocket ? socket.terminate() : socket.destroy()),
    received: [],
    isClosed: false,
  };
  socket.on("error", () => undefined);
  socket.on("close", () => Object.assign(wire, { isClosed: true }));
  socket.on(transport === "TCP" ? "data" : "message", (chunk: Buffer) => wire.received.push(chunk));
  await once(socket, transport === "TCP" ? "connect" : "open");
  return wire;
}

/** An AMQP 1.0 connection without SASL, with one session. */
class Keyless {
  readonly wire: Wire;
  readonly #reader = new FrameReader({ maxFrameSize: MIB });
  readonly #frames: Performative[] = [];
  #hasHeader = false;
  #handles = 0;
  #deliveries = 0;

  constructor(wire: Wire) {
    this.wire = wire;
  }

  static async open(port: number, transport: "TCP" | "WebSocket"): Promise<Keyless> {
    const client = new Keyless(await dial(port, transport));
    client.wire.send(Buffer.from("AMQP\x00\x01\x00\x00"));
    client.send({ type: "open", containerId: "stranger" });
    await until(() => client.all("open").length > 0);
    client.begin(0);
    return client;
  }

  all<Type extends Performative["type"]>(type: Type): Extract<Performative, { type: Type }>[] {
    for (const chunk of this.wire.received.splice(0)) this.#reader.push(chunk);
    this.#hasHeader ||= this.#reader.nextHeader() !== undefined;
    while (this.#hasHeader) {
      const frame = this.#reader.next();
      if (frame === undefined) break;
      if (frame.performative !== undefined) this.#frames.push(frame.performative);
    }
    return this.#frames.filter((each): each is Extract<Performative, { type: Type }> => each.type === type);
  }

  send(frame: PerformativeInput, payload?: Uint8Array): void {
    this.wire.send(encodeFrame(0, frame, payload));
  }

  begin(channel: number): void {
    this.wire.send(
      encodeFrame(channel, { type: "begin", incomingWindow: 999, nextOutgoingId: 0, outgoingWindow: 999 }),
    );
  }

  attach(address?: string): number {
    const handle = this.#handles++;
    const target = address === undefined ? ({ type: "coordinator" } as const) : ({ type: "target", address } as const);
    this.send({ type: "attach", name: `${handle}`, handle, role: false, initialDeliveryCount: 0, target });
    return handle;
  }

  /** Attaches a link, and waits for its credit or its refusal. */
  async link(address?: string): Promise<{ readonly handle: number; readonly error: string | undefined }> {
    const handle = this.attach(address);
    // Other links can get credit meanwhile.
    const isOwn = (frame: { readonly handle?: number | undefined }): boolean =>
      this.all("attach").some((answer) => answer.name === `${handle}` && answer.handle === frame.handle);
    await until(
      () => this.all("flow").some((flow) => isOwn(flow) && flow.linkCredit) || this.all("detach").some(isOwn),
    );
    const error = this.all("detach").find(isOwn)?.error;
    return { handle, error: error && `${error.condition} ${error.description}` };
  }

  transfer(handle: number, message: Uint8Array, more = false): void {
    const deliveryId = more ? 0 : this.#deliveries++;
    this.send({ type: "transfer", handle, deliveryId, deliveryTag: Buffer.from(`${deliveryId}`), more }, message);
  }

  putToken(handle: number, port: number, key: string): void {
    const { audience, token } = tokenFor(port, key);
    const applicationProperties = [
      ["operation", "put-token"],
      ["name", audience],
      // An identity's token has about this size.
      ["padding", "x".repeat(2_000)],
    ] as const;
    this.transfer(handle, encodeMessage({ applicationProperties, body: { type: "amqp-value", value: token } }));
  }
}

/** A client that stays short of a login, and the bytes that it can keep sending. */
type Way = (port: number, pagePort: number) => Promise<readonly [Wire, filler: () => void]>;

const raw =
  (transport: "TCP" | "WebSocket", opening: string, isPage = false): Way =>
  async (port, pagePort) => {
    const wire = await dial(isPage ? pagePort : port, transport);
    wire.send(Buffer.from(opening, "latin1"));
    return [wire, () => wire.send(Buffer.alloc(8_000, "x"))];
  };

const serviceBus =
  (transport: "TCP" | "WebSocket"): Way =>
  async (port) => {
    const client = await Keyless.open(port, transport);
    const { handle } = await client.link("$cbs");
    return [client.wire, () => client.transfer(handle, Buffer.alloc(8_000), true)];
  };

const WAYS: Readonly<Record<string, Way>> = {
  "AMQP 0-9-1": raw("TCP", "AMQP\x00\x00\x09\x01"),
  "AMQP 0-9-1 over WebSocket": raw("WebSocket", "AMQP\x00\x00\x09\x01"),
  "AMQP 1.0 with SASL": raw("TCP", "AMQP\x03\x01\x00\x00"),
  "AMQP 1.0 with SASL over WebSocket": raw("WebSocket", "AMQP\x03\x01\x00\x00"),
  "Service Bus": serviceBus("TCP"),
  "Service Bus over WebSocket": serviceBus("WebSocket"),
  "Service Bus over HTTP": raw("TCP", "POST /orders/messages HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999\r\n\r\n"),
  "HTTP with unfinished headers": raw("TCP", "GET /orders HTTP/1.1\r\nHost: a"),
  "the management API": raw("TCP", "PUT /api/users/a HTTP/1.1\r\nHost: a", true),
};

let patient: BootedGateway;
let hasty: BootedGateway;
beforeAll(async () => {
  [patient, hasty] = await Promise.all([start(600), start(2)]);
});

const enter = (way: Way, gateway: BootedGateway) => way(gateway.port, Number(new URL(managementUrl(gateway)).port));

it("every way in ends after the handshake's time", async () => {
  const entered = await Promise.all(
    Object.entries(WAYS).map(async ([name, way]) => [name, await enter(way, hasty)] as const),
  );
  await expect.poll(() => entered.filter(([, [wire]]) => !wire.isClosed).map(([name]) => name)).toEqual([]);
});

describe.each(Object.entries(WAYS))("%s", (_, way) => {
  it("ends before two MiB have come", async () => {
    const [wire, fill] = await enter(way, patient);
    for (let sent = 0; sent < 2 * MIB; sent += 8_000) fill();
    await until(() => wire.isClosed);
  });

  it("does not lock a user out", async () => {
    const strangers = await Promise.all(Array.from({ length: MAX_CONNECTIONS + 1 }, () => enter(way, patient)));
    expect(await probe.amqp091({ host: "127.0.0.1", port: patient.port }, ADMIN)).toBe(true);
    for (const [wire] of strangers) wire.close();
  });
});

describe.each(["TCP", "WebSocket"] as const)("a Service Bus client over %s", (transport) => {
  it.each([
    ["sessions", (client: Keyless, at: number) => client.begin(at + 1), 2_048],
    ["links", (client: Keyless) => client.attach("$cbs"), 257],
  ] as const)("is closed after too many %s", async (resource, open, count) => {
    const client = await Keyless.open(patient.port, transport);
    for (let at = 0; at < count; at++) open(client, at);
    expect((await until(() => client.all("close")[0] ?? false)).error?.description).toContain(
      `${resource} came before`,
    );
  });

  it.each([false, true])("learns no names, and is in no report (after a wrong token: %s)", async (putsToken) => {
    const client = await Keyless.open(patient.port, transport);
    if (putsToken) client.putToken((await client.link("$cbs")).handle, patient.port, "wrong");
    const errors = new Set<string | undefined>();
    for (const name of ["orders", "absent"])
      for (const part of ["", "/$management", "/$DeadLetterQueue"])
        errors.add((await client.link(name + part)).error?.replace(/'[^']*'/, ""));
    expect([...errors]).toEqual([expect.stringContaining("amqp:unauthorized-access")]);
    const http = new Http(managementUrl(patient), "admin:secret");
    const reports = await Promise.all(["connections", "status", "hints", "overview"].map((path) => http.get(path)));
    expect(JSON.stringify(reports)).not.toMatch(/stranger|absent/);
    if (putsToken) expect(JSON.stringify(await http.get("status"))).toContain("logins-refused");
    client.wire.close();
  });

  it("may open as .NET does, and has the usual limits after its token", async () => {
    const client = await Keyless.open(patient.port, transport);
    const declare = encodeMessage({ body: { type: "amqp-value", value: toDescribed({ type: "declare" }) } });
    await client.link();
    client.transfer((await client.link()).handle, declare);
    await until(() => client.all("disposition").some(({ state }) => state?.type === "declared"));
    const { handle } = await client.link("$cbs");
    for (let channel = 1; channel <= 1_000; channel++) client.begin(channel);
    for (let count = 0; count < 100; count++) client.putToken(handle, patient.port, KEY);
    const http = new Http(managementUrl(patient), "admin:secret");
    await expect.poll(async () => JSON.stringify(await http.get("connections"))).toContain("stranger");
    for (let count = 0; count < 300; count++) client.attach("orders");
    await until(() => client.all("attach").length === 303);
    expect([...client.all("detach"), ...client.all("close")]).toEqual([]);
    client.wire.close();
    await expect.poll(() => http.get("connections")).toEqual([]);
  });
});

it("a refused login names its user in the log and in the warning, but only one that exists", async () => {
  const to = { host: "127.0.0.1", port: hasty.port };
  for (const user of ["admin", "nobody"]) {
    await probe.amqp091(to, { user, password: "wrong" });
    await probe.amqp10(to, { user, password: "wrong" });
    await new Http(managementUrl(hasty), `${user}:wrong`).ask("GET", "whoami");
  }
  const users = hasty.lines.filter(({ msg }) => msg === "login refused").map(({ user }) => user);
  expect(users).toEqual(["admin", "admin", "admin", undefined, undefined, undefined]);
  const { troubles } = await new Http(managementUrl(hasty), "admin:secret").get("status");
  expect(troubles).toContainEqual(
    expect.objectContaining({ text: expect.stringContaining("user admin from 127.0.0.1") }),
  );
});

// One port for everything: the first octets tell AMQP, TLS and HTTP apart, inside TLS again.
import { readFileSync } from "node:fs";
import { request } from "node:https";
import { type AddressInfo, connect, createServer } from "node:net";
import amqplib from "amqplib";
import { afterAll, describe, expect, it } from "vitest";
import { Authority, missingOpenssl } from "../harness/authority.ts";
import { type BootedGateway, bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { releaseAll } from "../harness/owned.ts";
import { connectTo } from "../harness/rhea/links.ts";
import { connect as connectAzure, connectionString, entityFile } from "../harness/servicebus/namespace.ts";

afterAll(releaseAll);

const reason = missingOpenssl();

/** What a server answers to these octets, until it closes the connection. */
function answerTo(port: number, octets: string, pieces = 1): Promise<string> {
  return new Promise((resolve) => {
    let answer = "";
    const socket = connect(port, "127.0.0.1", async () => {
      const size = Math.ceil(octets.length / pieces);
      for (let at = 0; at < octets.length; at += size) {
        socket.write(octets.slice(at, at + size));
        await new Promise((next) => setImmediate(next));
      }
    });
    socket.setNoDelay(true);
    socket.on("data", (chunk) => {
      answer += chunk.toString("latin1");
    });
    socket.on("error", () => undefined);
    socket.on("close", () => resolve(answer));
  });
}

const GET = "GET /nothing HTTP/1.1\r\nHost: x\r\n\r\n";

describe("a port that is shared", () => {
  it.skipIf(reason !== undefined)(
    "serves AMQP 0-9-1, AMQP 1.0, Service Bus and HTTP, each with TLS and without",
    async () => {
      const authority = new Authority();
      const { cert, key } = authority.issue("gateway");
      const ca = readFileSync(authority.ca);
      const tls = { AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_PORT: "0" };
      const { port } = await bootGateway({
        env: { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "orders" }]), ...tls },
      });
      for (const [url, options] of [
        [`amqp://localhost:${port}`, {}],
        [`amqps://localhost:${port}`, { ca }],
      ] as const) {
        await (await amqplib.connect(url, options)).close();
      }
      await connectTo(port);
      await connectTo(port, { host: "localhost", transport: "tls", ca: [ca] });
      await connectAzure(connectionString(port)).createSender("orders").sendMessages({ body: "x" });
      expect(await answerTo(port, GET)).toMatch(/^HTTP\/1.1 401 /);
      expect(await answerTo(port, GET, GET.length)).toMatch(/^HTTP\/1.1 401 /);
      const status = await new Promise((resolve, reject) => {
        const asked = request({ port, host: "localhost", path: "/nothing", ca, agent: false }, (response) => {
          response.resume();
          resolve(response.statusCode);
        });
        asked.on("error", reject).end();
      });
      expect(status).toBe(401);
    },
  );

  it("answers one request at a time to who is not logged in, and opens no WebSocket meanwhile", async () => {
    const { port } = await bootGateway({ env: { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "orders" }]) } });
    const answers = await answerTo(port, GET.repeat(50_000));
    expect(answers.match(/HTTP\/1.1 \d+/g)).toEqual(["HTTP/1.1 401"]);
    const upgrade = "GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n";
    const key = "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
    expect(await answerTo(port, `${GET}${upgrade}${key}`)).not.toContain("101 Switching");
  });

  it("is not shared unless a setting asks for it", async () => {
    const { port } = await bootGateway();
    expect(await answerTo(port, GET)).toBe("AMQP\0\0\x09\x01");
  });

  it("logs the missing setting if a client begins TLS on a port without it", async () => {
    const gateway = await bootGateway();
    await answerTo(gateway.port, "\x16\x03\x01\x02\0");
    const reasons = (): unknown[] => gateway.lines.map(({ reason }) => reason);
    await expect.poll(reasons).toContainEqual(expect.stringMatching(/speaks TLS.*AMQP_TLS_CERT/));
  });
});

describe("the second port of Service Bus", () => {
  const line = ({ lines }: BootedGateway): string =>
    lines.find(({ msg }) => /Azure Service Bus (on port|is served)/.test(msg))?.msg ?? "";

  it("is the emulator's if that is free, and does not prevent the start if it is taken", async () => {
    const env = { AMQP_SERVICEBUS_CONFIG: entityFile([]) };
    const [one, other] = [await bootGateway({ env }), await bootGateway({ env })];
    const taken = /^port 5300 on .* is taken: Azure Service Bus is served only on the other ports$/;
    // Another program of this machine may have it, for as long as it likes.
    if (/on port 5300 too$/.test(line(one))) {
      expect(line(other)).toMatch(taken);
      expect(await answerTo(5300, GET)).toMatch(/^HTTP\/1.1 /);
    } else expect(line(one)).toMatch(taken);
    expect(line(await bootGateway({ env: { ...env, AMQP_SERVICEBUS_ADMIN_PORT: "none" } }))).toBe("");
  });

  it("must be free if it is configured", async () => {
    const taken = createServer().listen(0, "127.0.0.1");
    await new Promise((resolve) => taken.once("listening", resolve));
    const { port } = taken.address() as AddressInfo;
    const env = { AMQP_SERVICEBUS_CONFIG: entityFile([]), AMQP_SERVICEBUS_ADMIN_PORT: `${port}` };
    expect(await refusalToBoot({ env })).toContain("AMQP_SERVICEBUS_ADMIN_PORT");
    taken.close();
  });
});

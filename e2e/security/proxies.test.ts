// Clients behind a load balancer that names them by the PROXY protocol: limits and the log go by their own addresses.
import { readFileSync } from "node:fs";
import { type ChannelModel, connect } from "amqplib";
import { afterAll, describe, expect, it } from "vitest";
import { missingHaproxy, startHaproxy } from "../deployment/haproxy.ts";
import { Authority, missingOpenssl } from "../harness/authority.ts";
import { startProxy } from "../harness/faults/proxy.ts";
import { type BootedGateway, bootGateway } from "../harness/gateways/booted.ts";
import { releaseAll } from "../harness/owned.ts";
import { needs } from "../harness/platform.ts";

afterAll(releaseAll);

const HELLO = "PROXY TCP4 192.0.2.7 127.0.0.1 50194 5672\r\n";

function connectFrom(localAddress: string, port: number): Promise<ChannelModel> {
  const socket: object = { localAddress };
  return connect(`amqp://guest:guest@127.0.0.1:${port}`, socket);
}

/** Whose connections it has opened. */
function peers({ lines }: BootedGateway): readonly string[] {
  return lines.filter(({ msg }) => msg === "connection opened").map(({ peer }) => String(peer).replace(/:\d+$/, ""));
}

describe.skipIf(missingHaproxy())("clients behind HAProxy", () => {
  it("reach one gateway for each address with the manual's configuration", async () => {
    needs("loopback addresses beside 127.0.0.1");
    const manual = readFileSync(new URL("../../docs/operators/deployment.md", import.meta.url), "utf8");
    const args = ["--trusted-proxies", "127.0.0.1"];
    const gateways = [await bootGateway({ args }), await bootGateway({ args })];
    const port = await startHaproxy([
      ...(manual.match(/^ {2}(balance|hash-type) .*$/gm) ?? []),
      ...gateways.map((gateway, index) => `server gateway-${index} 127.0.0.1:${gateway.port} send-proxy-v2`),
    ]);
    const addresses = Array.from({ length: 12 }, (_, index) => `127.0.0.${index + 2}`);
    for (const address of addresses) {
      const connections = [await connectFrom(address, port), await connectFrom(address, port)];
      await Promise.all(connections.map((connection) => connection.close()));
    }
    const served = gateways.map((gateway) => [...new Set(peers(gateway))]);
    expect(served.flat().sort()).toEqual(addresses.sort());
    expect(served.map(({ length }) => length)).not.toContain(0);
  });

  it.each([["send-proxy"], ["send-proxy-v2"]])("have their own limits with %s", async (options) => {
    needs("loopback addresses beside 127.0.0.1");
    const args = ["--trusted-proxies", "127.0.0.1", "--max-connections-per-address", "1"];
    const gateway = await bootGateway({ args });
    const port = await startHaproxy([`server gateway 127.0.0.1:${gateway.port} ${options} check inter 50`]);
    const first = await connectFrom("127.0.0.2", port);
    await expect(connectFrom("127.0.0.2", port)).rejects.toThrow(/ConnectionClose/);
    const second = await connectFrom("127.0.0.3", port);
    // Whoever is no proxy is served as always.
    const direct = await connectFrom("127.0.0.4", gateway.port);
    expect(peers(gateway).slice(-3)).toEqual(["127.0.0.2", "127.0.0.3", "127.0.0.4"]);
    // The health checks say nothing, and nothing is said about them.
    const warnings = gateway.lines.filter(({ level }) => level === "warn");
    expect(warnings.filter(({ msg }) => !/^nats-server .* Upgrade to/.test(msg))).toEqual([]);
    await Promise.all([first, second, direct].map((connection) => connection.close()));
    await gateway.stop();
  });
});

describe("the PROXY protocol", () => {
  it.skipIf(missingOpenssl())("comes before TLS", async () => {
    const authority = new Authority();
    const { cert, key } = authority.issue("server");
    const env = { AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_PORT: "0", AMQP_TRUSTED_PROXIES: "::1,127.0.0.0/8" };
    const gateway = await bootGateway({ env });
    const tlsPort = Number(gateway.tlsPort);
    const proxy = await startProxy("127.0.0.1", tlsPort, HELLO);
    const connection = await connect(`amqps://127.0.0.1:${proxy.port}`, { ca: [readFileSync(authority.ca)] });
    expect(peers(gateway)).toEqual(["192.0.2.7"]);
    await connection.close();
    await proxy.close();
    await gateway.stop();
  });

  it("is required of trusted proxies, and refused from others", async () => {
    const trusting = await bootGateway({ args: ["--trusted-proxies", "127.0.0.1"] });
    await expect(connect(trusting.url)).rejects.toThrow();
    const why = "the connection does not begin with a PROXY protocol header";
    const dropped = () => trusting.lines.find(({ msg }) => msg === "a connection of a trusted proxy is dropped");
    await expect.poll(dropped).toMatchObject({ level: "warn", proxy: "127.0.0.1", err: { message: why } });
    await trusting.stop();

    const other = await bootGateway({ args: ["--trusted-proxies", "10.0.0.0/8"] });
    const proxy = await startProxy("127.0.0.1", other.port, HELLO);
    await expect(connect(`amqp://127.0.0.1:${proxy.port}`)).rejects.toThrow();
    expect(peers(other)).toEqual([]);
    await proxy.close();
    await other.stop();
  });
});

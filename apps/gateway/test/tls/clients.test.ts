// Which certificates the management port, the trust store, a shovel and a request to an issuer accept.
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { Authority, missingOpenssl, type Pair, pem } from "@amqp/harness/authority.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { RemoteConnection } from "../../../../packages/admin/src/shovels/remote-connection.ts";
import { parseUri } from "../../../../packages/admin/src/shovels/uri.ts";
import { requestText } from "../../../../packages/protocols/src/auth/issuer-request.ts";
import { readTrustProvider } from "../../src/config/listeners/trust-provider.ts";
import { refreshListing } from "../../src/tls/trust-provider.ts";
import { Managed } from "../managed.ts";

const { signal } = new AbortController();

describe.skipIf(missingOpenssl())("certificates", () => {
  let api: Managed;
  let ca: string;
  let pairs: Record<"signed" | "listed" | "hidden" | "expired", Pair> & { none?: undefined };
  beforeAll(async () => {
    const [own, other, store] = [new Authority(), new Authority("other"), temporaryFolder("trust")];
    ca = own.ca;
    pairs = {
      signed: own.issue("signed"),
      expired: own.issueExpired("expired"),
      listed: other.issue("listed"),
      hidden: other.issue("hidden"),
    };
    copyFileSync(pairs.listed.cert, join(store, "listed.pem"));
    copyFileSync(pairs.hidden.cert, join(store, ".hidden.pem"));
    api = await Managed.boot({
      AMQP_TLS_PORT: "0",
      AMQP_TLS_CERT: pairs.signed.cert,
      AMQP_TLS_KEY: pairs.signed.key,
      AMQP_TLS_CA: ca,
      AMQP_TLS_VERIFY: "require",
      AMQP_TLS_TRUST_STORE: store,
      AMQP_MANAGEMENT_TLS_PORT: "0",
      AMQP_MANAGEMENT_TLS_CA: ca,
    });
  });

  it.for([
    ["signed", true, "fulfilled"],
    ["signed", false, "rejected"],
    ["expired", true, "rejected"],
    ["hidden", true, "rejected"],
    ["none", true, "rejected"],
  ] as const)(
    "an HTTPS request with the certificate %s, which knows the server's CA (%s), is %s",
    async ([name, knowsCa, status]) => {
      const port = api.gateway.lines.find((line) => line.managementTlsPort)?.managementTlsPort;
      const pair = pairs[name];
      const trust = { caFile: knowsCa ? ca : undefined, client: pair && { certFile: pair.cert, keyFile: pair.key } };
      const request = requestText(new URL(`https://127.0.0.1:${port}/api/auth`), trust, signal);
      expect(await Promise.allSettled([request])).toMatchObject([{ status }]);
    },
  );

  it.for([
    ["listed", "cacertfile=CA", "fulfilled"],
    ["listed", "verify=verify_none", "fulfilled"],
    ["listed", "verify=verify_peer", "rejected"],
    ["listed", "", "rejected"],
    ["hidden", "cacertfile=CA", "rejected"],
    ["expired", "cacertfile=CA", "rejected"],
    ["none", "cacertfile=CA", "rejected"],
  ] as const)("a shovel's connection with the certificate %s and %j is %s", async ([name, query, status]) => {
    const pair = pairs[name];
    const files = new URLSearchParams(pair && { certfile: pair.cert, keyfile: pair.key });
    const uri = `amqps://admin:secret@127.0.0.1:${api.gateway.tlsPort}?${files}&${query.replace("CA", encodeURIComponent(ca))}`;
    const opening = RemoteConnection.open(parseUri(uri, "uri"), "test", signal).then((opened) => opened.close());
    expect(await Promise.allSettled([opening])).toMatchObject([{ status }]);
  });

  it("a provider's certificate is trusted until a valid list replaces or omits it", async () => {
    let answer = { status: 200, list: {}, pair: pairs.listed };
    const server = createServer(({ url }, response) =>
      response
        .writeHead(answer.status)
        .end(url === "/" ? JSON.stringify({ certificates: answer.list }) : pem(answer.pair.cert)),
    ).listen(0, "127.0.0.1");
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const provider = readTrustProvider({ from: "test", text: JSON.stringify({ url }) });
    for (const [status, list, trusted] of [
      [200, [{ id: 1, path: "a" }], [pairs.listed]],
      [500, [], [pairs.listed]],
      [200, [{ path: "a" }], [pairs.listed]],
      [200, [{ id: 2, path: "a" }], [pairs.signed]],
      [200, [], []],
    ] as const) {
      answer = { status, list, pair: trusted[0] ?? pairs.hidden };
      const { fingerprints } = await refreshListing(provider);
      expect([...fingerprints.values()]).toEqual(
        trusted.map(({ cert }) => new X509Certificate(pem(cert)).fingerprint256),
      );
    }
  });
});

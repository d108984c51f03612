/** e2e/security/logins/guides.test.ts has the provider's effect on clients. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { readTrustProvider } from "../src/config/listeners/trust-provider.ts";
import { listingOf } from "../src/tls/trust-provider.ts";

it("a provider that never answers lists nobody after its timeout", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const provider = readTrustProvider({ from: "test", text: JSON.stringify({ url, https_request_timeout: 20 }) });
  expect(await listingOf(provider)).toEqual({ fingerprints: new Map(), warning: expect.stringContaining("in time") });
});

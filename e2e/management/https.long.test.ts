// The management API over its own TLS, and behind the nginx of docs/operators/management.md, with the page in Chromium.
import { spawn } from "node:child_process";
import { createHash, X509Certificate } from "node:crypto";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { type RequestOptions, request } from "node:https";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { afterAll, describe, expect, it } from "vitest";
import { Authority, missingOpenssl, type Pair } from "../harness/authority.ts";
import { freePort } from "../harness/free-ports.ts";
import { bootGateway, refusalToBoot } from "../harness/gateways/booted.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { own, releaseAll, temporaryFolder } from "../harness/owned.ts";
import { missing } from "../harness/script.ts";
import { launchBrowser, logIn, withoutBrowser } from "./page/browser.ts";

const NGINX = "/usr/sbin/nginx";
const LOGIN = "admin:secret";

afterAll(releaseAll);

const httpsPort = ({ lines }: Pick<Gateway, "lines">): number =>
  Number(lines.find((line) => line.managementTlsPort)?.managementTlsPort);

/** The status, and the name in the server's certificate. */
function whoami(port: number, { ca }: Authority, options: RequestOptions = {}): Promise<string> {
  return new Promise((resolve) => {
    const to = { host: "127.0.0.1", port, path: "/api/whoami", auth: LOGIN, ca: readFileSync(ca), agent: false };
    request({ ...to, ...options }, (response) => {
      resolve(`${response.statusCode} ${(response.socket as TLSSocket).getPeerCertificate().subject.CN}`);
      response.resume();
    })
      .on("error", () => resolve("refused"))
      .end();
  });
}

/** Logs in at that address, and declares and deletes a queue whose name has a slash. */
async function workOnPage(url: string, { cert }: Pair, gateway: Pick<Gateway, "lines">): Promise<void> {
  const publicKey = new X509Certificate(readFileSync(cert)).publicKey.export({ type: "spki", format: "der" });
  const trusted = `--ignore-certificate-errors-spki-list=${createHash("sha256").update(publicKey).digest("base64")}`;
  const browser = await launchBrowser("--no-proxy-server", "--host-resolver-rules=MAP mq.example 127.0.0.1", trusted);
  try {
    const page = await browser.newPage();
    await page.goto(`${url}/#/queues/%2F`);
    await logIn(page, "admin", "secret");
    await page.getByRole("link", { name: "Queues" }).click();
    await page.getByRole("button", { name: "New queue" }).click();
    await page.getByRole("dialog").getByLabel("Name").fill("eu/inbox");
    await page.getByRole("dialog").getByRole("button", { name: "Declare" }).click();
    await page.getByRole("link", { name: "eu/inbox" }).waitFor();
    const made = { user: "admin", audit: "PUT", object: "queues/%2F/eu%2Finbox", status: 201 };
    await expect.poll(() => gateway.lines).toContainEqual(expect.objectContaining(made));
  } finally {
    await browser.close();
  }
}

describe.skipIf(missingOpenssl() !== undefined)("HTTPS", () => {
  it("is the only management port of two workers, and takes a renewed certificate", async () => {
    const authority = new Authority();
    const { cert, key } = authority.issue("first");
    const env = { AMQP_USER: LOGIN, AMQP_MANAGEMENT_TLS_CERT: cert, AMQP_MANAGEMENT_TLS_KEY: key };
    const gateway = await startGateway({ env, args: ["--management-tls-port", "0", "--workers", "2"] });
    const port = httpsPort(gateway);
    expect(new Set(gateway.lines.flatMap((line) => line.managementTlsPort ?? line.managementPort ?? [])).size).toBe(1);
    expect(await whoami(port, authority)).toBe("200 first");
    await expect(fetch(`http://127.0.0.1:${port}/`)).rejects.toThrow();
    const renewed = authority.issue("second");
    copyFileSync(renewed.cert, cert);
    copyFileSync(renewed.key, key);
    process.kill(gateway.pid, "SIGHUP");
    await expect.poll(() => whoami(port, authority)).toBe("200 second");
    await gateway.stop();
  });

  it("can require client certificates", async () => {
    const [authority, other] = [new Authority(), new Authority("other")];
    const { cert, key } = authority.issue("gateway");
    const env = { AMQP_TLS_CERT: cert, AMQP_TLS_KEY: key, AMQP_TLS_PORT: "0", AMQP_MANAGEMENT_TLS_CA: authority.ca };
    const port = httpsPort(await bootGateway({ env, args: ["--management-tls-port", "0"] }));
    const as = (pair: Pair): RequestOptions => ({ cert: readFileSync(pair.cert), key: readFileSync(pair.key) });
    expect(await whoami(port, authority, as(authority.issue("client")))).toBe("200 gateway");
    expect(await whoami(port, authority, as(other.issue("client")))).toBe("refused");
    expect(await whoami(port, authority)).toBe("refused");
  });

  it.skipIf(withoutBrowser !== undefined)("serves the page", async () => {
    const pair = new Authority().issue("gateway");
    const env = { AMQP_USER: LOGIN, AMQP_MANAGEMENT_TLS_CERT: pair.cert, AMQP_MANAGEMENT_TLS_KEY: pair.key };
    const gateway = await bootGateway({ env, args: ["--management-tls-port", "0", "--names", "escaped"] });
    await workOnPage(`https://localhost:${httpsPort(gateway)}`, pair, gateway);
  });
});

it.each([
  [{ AMQP_MANAGEMENT_TLS_PORT: "0" }, "needs a certificate and its key"],
  [{ AMQP_MANAGEMENT_URL: "https://mq.example" }, "the management API, which is off"],
  [{ AMQP_MANAGEMENT_PORT: "0", AMQP_MANAGEMENT_URL: "https://mq.example/admin" }, "without a path"],
  [{ AMQP_MANAGEMENT_PORT: "0", AMQP_MANAGEMENT_URL: "https://mq.example" }, "would serve mq.example to anybody"],
])("%j does not start", async (env, reason) => {
  expect(await refusalToBoot({ env })).toContain(reason);
});

describe.skipIf((missingOpenssl() ?? withoutBrowser ?? missing("nginx", [NGINX, "-v"])) !== undefined)(
  "behind nginx",
  () => {
    const documented =
      /```nginx\n([^`]+)```/.exec(
        readFileSync(new URL("../../docs/operators/management.md", import.meta.url), "utf8"),
      )?.[1] ?? "";

    it.each([
      ["as documented", documented],
      ["that passes the host on", documented.replace("proxy_pass", "proxy_set_header Host $host; proxy_pass")],
    ])("%s, the page works, and other sites are still refused", async (_, server) => {
      const [port, folder, authority] = [await freePort(), temporaryFolder("nginx"), new Authority()];
      const [pair, url] = [authority.issue("proxy"), `https://mq.example:${port}`];
      const env = { AMQP_USER: LOGIN, AMQP_MANAGEMENT_PORT: "0", AMQP_MANAGEMENT_URL: url, AMQP_NAMES: "escaped" };
      const gateway = await bootGateway({ env });
      const site = server
        .replace("listen 443", `listen 127.0.0.1:${port}`)
        .replace("http://127.0.0.1:15672", managementUrl(gateway))
        .replace("/etc/ssl/mq.pem", pair.cert)
        .replace("/etc/ssl/mq.key", pair.key);
      const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
      const conf = `daemon off; master_process off; pid pid; events {} http { access_log off; ${paths.join(" ")} ${site} }`;
      writeFileSync(join(folder, "nginx.conf"), conf);
      own(spawn(NGINX, ["-p", folder, "-c", "nginx.conf", "-e", "stderr"], { stdio: ["ignore", "ignore", "inherit"] }));
      await expect.poll(() => whoami(port, authority)).toBe("200 proxy");
      await workOnPage(url, pair, gateway);
      expect(gateway.lines.find(({ audit, source }) => audit && source !== "settings")).toMatchObject({
        forwardedFor: "127.0.0.1",
      });
      for (const origin of ["https://other.example", `http://mq.example:${port}`])
        expect(await whoami(port, authority, { headers: { origin } })).toBe("403 proxy");
      expect(await new Http(managementUrl(gateway), LOGIN).get("queues")).toMatchObject([{ name: "eu/inbox" }]);
    });
  },
);

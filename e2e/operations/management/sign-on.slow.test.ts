// The page's single sign-on below a path prefix, in a browser, against a real OpenID provider on loopback.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import Provider from "oidc-provider";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { bootGateway } from "../../harness/booted.ts";
import { freePorts } from "../../harness/free-ports.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { launchBrowser, withoutBrowser } from "./browser.ts";

afterAll(releaseAll);

const SCOPES = "mq.tag:administrator mq.read:*/*";

/** Resolves to its URL. */
async function startProvider(page: string): Promise<string> {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const provider = new Provider(url, {
    clients: [
      {
        client_id: "page",
        token_endpoint_auth_method: "none",
        grant_types: ["authorization_code", "refresh_token"],
        redirect_uris: [`${page}/js/oidc-oauth/login-callback.html`],
        post_logout_redirect_uris: [`${page}/`],
      },
    ],
    pkce: { required: () => true },
    clientBasedCORS: () => true,
    issueRefreshToken: () => true,
    // The page renews a token a minute before its end.
    ttl: { AccessToken: (context) => (context.oidc.params?.grant_type === "refresh_token" ? 3_600 : 61) },
    features: {
      resourceIndicators: {
        defaultResource: () => "urn:mq",
        useGrantedResource: () => true,
        getResourceServerInfo: () => ({ audience: "mq", scope: SCOPES, accessTokenFormat: "jwt" }),
      },
    },
  });
  server.on("request", provider.callback());
  return url;
}

it.skipIf(withoutBrowser)("a user signs on, keeps the view, gets a renewed token, and logs out", async () => {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}/ops/mq`;
  const file = join(temporaryFolder("sign-on"), "rabbitmq.conf");
  writeFileSync(
    file,
    `auth_backends.1 = oauth2
    auth_oauth2.resource_server_id = mq
    auth_oauth2.issuer = ${await startProvider(url)}
    management.tcp.port = ${port}
    management.path_prefix = /ops/mq
    management.oauth_enabled = true
    management.oauth_client_id = page
    management.oauth_scopes = openid ${SCOPES}`,
  );
  await bootGateway({ env: { AMQP_PROFILE: "rabbitmq", RABBITMQ_CONFIG_FILE: file } });
  // The provider's pages name a font on the internet.
  const browser = await launchBrowser("--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1");
  onTestFinished(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(PATIENCE);
  const tokens = new Set<string | undefined>();
  page.on("response", (response) => {
    if (response.ok() && /\/ops\/mq\/api\/(?!auth)/.test(response.url()))
      tokens.add(response.request().headers().authorization);
  });
  const click = (name: string): Promise<void> => page.getByRole("button", { name }).click();

  await page.goto(url);
  await click("Single sign-on");
  await page.getByRole("link", { name: "Cancel" }).click();
  await page.getByText("The single sign-on has failed. End-User aborted").waitFor();
  await page.goto(`${url}/js/oidc-oauth/login-callback.html?code=x&state=foreign`);
  await page.getByText("No matching state").waitFor();

  await page.goto(`${url}/#/exchanges`);
  await click("Single sign-on");
  await page.locator("[name=login]").fill("ada");
  await page.locator("[name=password]").fill("any");
  await click("Sign-in");
  await click("Continue");
  await page.getByRole("link", { name: "amq.topic" }).waitFor();
  expect(page.url()).toBe(`${url}/#/exchanges`);
  await expect.poll(() => tokens.size).toBe(2);
  await page.reload();
  await page.getByText("Logged in as ada").waitFor();

  await click("Log out");
  await click("Yes, sign me out");
  await page.getByRole("button", { name: "Single sign-on" }).waitFor();
  expect(await page.getByLabel("Password").count()).toBe(0);
  expect(await page.evaluate("sessionStorage.length")).toBe(0);
});

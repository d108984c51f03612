// The page's single sign-on below a path prefix, in a browser, against a real OpenID provider on loopback.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import Provider from "oidc-provider";
import type { BrowserContext, Page } from "playwright-core";
import { afterAll, describe, expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../harness/free-ports.ts";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { releaseAll, temporaryFolder } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { launchBrowser, logIn, withoutBrowser } from "./browser.ts";

afterAll(releaseAll);

const TOKEN_SECONDS = 3_600;
const SCOPES = "mq.tag:administrator mq.read:*/*";

/** Resolves to its URL. */
async function startProvider(page: string, secret?: string): Promise<string> {
  const server = createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const provider = new Provider(url, {
    clients: [
      {
        client_id: "page",
        token_endpoint_auth_method: secret ? "client_secret_post" : "none",
        ...(secret && { client_secret: secret }),
        grant_types: ["authorization_code", "refresh_token"],
        redirect_uris: [`${page}/js/oidc-oauth/login-callback.html`],
        post_logout_redirect_uris: [`${page}/`],
      },
    ],
    pkce: { required: () => true },
    clientBasedCORS: () => true,
    issueRefreshToken: () => true,
    // A second use of a refresh token revokes the session.
    rotateRefreshToken: true,
    ttl: { AccessToken: TOKEN_SECONDS },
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

/** Starts a provider, a gateway with further lines of rabbitmq.conf, and a browser whose clock the test advances. */
async function start(conf: string = "", secret?: string): Promise<{ url: string; context: BrowserContext }> {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}/ops/mq`;
  const file = join(temporaryFolder("sign-on"), "rabbitmq.conf");
  writeFileSync(
    file,
    `auth_backends.1 = oauth2
    auth_oauth2.resource_server_id = mq
    auth_oauth2.issuer = ${await startProvider(url, secret)}
    management.tcp.port = ${port}
    management.path_prefix = /ops/mq
    management.oauth_enabled = true
    management.oauth_client_id = page
    management.oauth_scopes = openid ${SCOPES}
    ${secret ? `management.oauth_client_secret = ${secret}` : ""}
    ${conf}`,
  );
  await bootGateway({ env: { AMQP_PROFILE: "rabbitmq", RABBITMQ_CONFIG_FILE: file } });
  // The provider's pages name a font on the internet.
  const browser = await launchBrowser("--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1");
  onTestFinished(() => browser.close());
  const context = await browser.newContext();
  context.setDefaultTimeout(PATIENCE);
  await context.clock.install();
  return { url, context };
}

const PASSWORDS = `auth_backends.2 = internal
  default_user = bob
  default_pass = secret
  management.oauth_disable_basic_auth = false`;

const click = (page: Page, name: string): Promise<void> => page.getByRole("button", { name }).click();
const showsForm = (page: Page): Promise<void> => page.getByRole("button", { name: "Single sign-on" }).waitFor();
const advanceToRenewal = (context: BrowserContext): Promise<void> =>
  context.clock.fastForward(1_000 * (TOKEN_SECONDS - 55));

async function open(context: BrowserContext, url: string): Promise<Page> {
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

async function signOn(page: Page): Promise<void> {
  await click(page, "Single sign-on");
  await page.locator("[name=login]").fill("ada");
  await page.locator("[name=password]").fill("any");
  await click(page, "Sign-in");
  await click(page, "Continue");
  await page.getByText("Logged in as ada").waitFor();
}

/** The header of the page's next request that the gateway accepts. */
async function nextAuthorization(page: Page): Promise<string | undefined> {
  // An earlier request, with an earlier token, may still be under way.
  const sent = new Set<unknown>();
  page.on("request", (request) => void sent.add(request));
  const [response] = await Promise.all([
    page.waitForResponse((each) => sent.has(each.request()) && each.ok() && /\/api\/(?!auth)/.test(each.url())),
    page.evaluate("location.hash = location.hash === '#/queues' ? '#/exchanges' : '#/queues'"),
  ]);
  return response.request().headers().authorization;
}

async function expectRenewal(page: Page): Promise<void> {
  const before = await nextAuthorization(page);
  await advanceToRenewal(page.context());
  await expect.poll(() => nextAuthorization(page)).not.toBe(before);
}

describe.skipIf(withoutBrowser)("single sign-on", () => {
  it("a user signs on, keeps the view, gets a renewed token, and logs out", async () => {
    const { url, context } = await start();
    const page = await open(context, url);
    await click(page, "Single sign-on");
    await page.getByRole("link", { name: "Cancel" }).click();
    await page.getByText("The single sign-on has failed. End-User aborted").waitFor();
    await page.goto(`${url}/js/oidc-oauth/login-callback.html?code=x&state=foreign`);
    await page.getByText("No matching state").waitFor();

    await page.goto(`${url}/#/exchanges`);
    await signOn(page);
    await page.getByRole("link", { name: "amq.topic" }).waitFor();
    expect(page.url()).toBe(`${url}/#/exchanges`);
    await expectRenewal(page);
    await page.reload();
    await page.getByText("Logged in as ada").waitFor();

    await click(page, "Log out");
    await click(page, "Yes, sign me out");
    await showsForm(page);
    expect(await page.getByLabel("Password").count()).toBe(0);
    expect(await page.evaluate("sessionStorage.length")).toBe(0);
  });

  it("a form keeps its entries while its user signs on again", async () => {
    const { url, context } = await start("management.login_session_timeout = 10");
    const page = await open(context, `${url}/#/vhosts`);
    await signOn(page);
    await click(page, "New virtual host");
    await page.getByLabel("Name").fill("typed");
    await context.clock.fastForward("11:00");
    await showsForm(page);
    page.on("dialog", (question) => void question.accept());
    // The provider still knows the user, and asks nothing.
    await click(page, "Single sign-on");
    await page.getByText("Logged in as ada").waitFor();
    expect(await page.getByRole("dialog").count()).toBe(1);
    expect(await page.getByLabel("Name").inputValue()).toBe("typed");
  });

  it("one tab renews for all, also after the first has closed, and none sends the client's secret", async () => {
    const { url, context } = await start("", "hunter2");
    const forms: string[] = [];
    context.on("request", (request) => void forms.push(request.postData() ?? ""));
    const first = await open(context, url);
    await signOn(first);
    const second = await open(context, url);
    await expectRenewal(second);
    await expect.poll(() => nextAuthorization(first)).toBe(await nextAuthorization(second));
    await first.close();
    await expectRenewal(second);
    expect(forms.filter((form) => form.includes("grant_type=refresh_token"))).toHaveLength(2);
    expect(forms.join()).not.toContain("hunter2");
  });

  it("a logout in a second tab ends the session, and a late renewal does not replace the next login", async () => {
    const { url, context } = await start(PASSWORDS);
    const first = await open(context, url);
    await signOn(first);
    const renewed = Promise.withResolvers<() => Promise<void>>();
    await first.route("**/token", async (route) => {
      const response = await route.fetch();
      renewed.resolve(() => route.fulfill({ response }));
    });
    await advanceToRenewal(context);
    const deliverRenewal = await renewed.promise;
    const second = await open(context, url);
    await click(second, "Log out");
    await logIn(first, "bob", "secret");
    await deliverRenewal();
    await first.unrouteAll();
    await click(second, "Yes, sign me out");
    await advanceToRenewal(context);
    expect(await nextAuthorization(first)).toBe(`Basic ${btoa("bob:secret")}`);
    expect(await first.evaluate("JSON.stringify([sessionStorage, localStorage])")).not.toMatch(/token/i);
    await click(first, "Log out");
    // The provider asks for the password again.
    await signOn(first);
  });

  it("a logout reaches a tab that shows another page meanwhile", async () => {
    const { url, context } = await start();
    const first = await open(context, url);
    await signOn(first);
    const second = await open(context, url);
    await second.getByText("Logged in as ada").waitFor();
    await second.goto(`${url}/notices.txt`);
    await click(first, "Log out");
    await click(first, "Yes, sign me out");
    await second.goBack();
    await showsForm(second);
    expect(await second.evaluate("sessionStorage.length")).toBe(0);
  });

  it("a page below another path of the origin does not get the login", async () => {
    const { url, context } = await start(PASSWORDS);
    const first = await open(context, url);
    await signOn(first);
    const second = await open(context, url);
    await second.getByText("Logged in as ada").waitFor();
    await second.goto(new URL(url).origin);
    await logIn(second, "bob", "secret");
    await click(second, "Log out");
    expect(await nextAuthorization(first)).toMatch(/^Bearer /);
  });
});

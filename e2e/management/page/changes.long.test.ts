// The page in a real browser changes only what the user has edited, and reports what it has deleted or replaced.

import { readFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";
import { jetstream } from "@nats-io/jetstream";
import { connect as connectNats } from "@nats-io/transport-node";
import type { Page } from "playwright-core";
import { describe, expect, it, onTestFinished } from "vitest";
import { connect, connectionString } from "../../harness/servicebus/namespace.ts";
import { startSite } from "../incident.ts";
import { act, cancel, type Fields, withoutBrowser } from "./browser.ts";
import { numbered, PASSWORD, usePageSite } from "./site.ts";

describe.skipIf(withoutBrowser !== undefined)("a change on the page", () => {
  const site = usePageSite();

  /** Resolves to the error of a dialog, and closes it. */
  async function refusal(
    page: Page,
    ...dialog: [button: string, fields: Fields, before?: () => Promise<void>]
  ): Promise<string> {
    const text = await act(page, ...dialog);
    await cancel(page);
    return text;
  }

  it.each([
    ["Purge", "Purged 500 messages from the queue late-Purge."],
    ["Delete queue", "Deleted the queue late-Delete. This deleted 500 messages."],
  ])("%s counts while it asks, and says how many went", async (button, notice) => {
    const queue = `late-${button.split(" ")[0]}`;
    await site.fill(queue, []);
    const page = await site.open(`queues/%2F/${queue}`);
    const publish = async (): Promise<void> => {
      await site.fill(queue, numbered(500));
      await page.getByRole("dialog").getByText("would delete 500 messages").waitFor();
    };
    expect(await act(page, button, {}, publish)).toBe(notice);
  });

  it("counts what a policy, a topic and a virtual host take with them", async () => {
    const { http } = site;
    await site.fill("capped", numbered(10));
    const page = await site.open("policies/%2F");
    const policy = { Name: "cap", Pattern: "^capped$", "+Max length": "3" };
    expect(await act(page, "New policy", policy)).toBe("Saved the policy cap. This deleted 7 messages.");
    const atStake = (text: string) => () => page.getByRole("dialog").getByText(`would delete ${text}.`).waitFor();

    await http.ask("PUT", "servicebus/doomed", { kind: "topic" });
    for (const name of "ab") await http.ask("PUT", `servicebus/doomed%2FSubscriptions%2F${name}`, {});
    await http.ask("POST", "servicebus/doomed/send", { payload: "x" });
    await page.goto(`${http.url}/#/servicebus/doomed`);
    expect(await act(page, "Delete topic", {}, atStake("2 messages"))).toContain("This deleted 2 messages.");

    await http.ask("PUT", "vhosts/doomed", {});
    await http.ask("PUT", "queues/doomed/q", {});
    await http.ask("POST", "exchanges/doomed/amq.default/publish", { routing_key: "q", payload: "x" });
    await page.goto(`${http.url}/#/vhosts`);
    await page.reload();
    expect(await act(page, "Delete the virtual host doomed", {}, atStake("1 message"))).toContain("deleted 1 message.");
  });

  const PROTOBUF = "\x08\r\x12\n0123456-x-";
  it.each([
    ["HL7", "MSH|-x-\rPID|1\r", "string"],
    ["CRLF", "-x-\r\nb\r\n", "string"],
    ["compact JSON", '{"a":"-x-","b":[1,2]}', "string"],
    ["JSON with a byte order mark", '\uFEFF{"a":"-x-"}', "string"],
    ["mixed line breaks", "-x-\r\nb\nc", "base64"],
    ["protobuf", PROTOBUF, "base64"],
  ] as const)("edits only two characters of %s", async (name, body, encoding) => {
    const { channel } = site;
    const [from, to] = [`from-${body.length}-${name.length}`, `to-${body.length}-${name.length}`];
    for (const queue of [from, to]) await site.fill(queue, []);
    channel.sendToQueue(from, Buffer.from(body), name.includes("JSON") ? { contentType: "application/json" } : {});
    await channel.waitForConfirms();
    const page = await site.open(`queues/%2F/${from}/messages`);
    await page.locator("summary").click();
    const edit = async (): Promise<void> => {
      expect(await page.getByLabel("Payload encoding").inputValue()).toBe(encoding);
      const field = page.getByLabel("Payload", { exact: true });
      const form = encoding === "string" ? "utf8" : "base64";
      const shown = Buffer.from(await field.inputValue(), form).toString();
      await field.fill(Buffer.from(shown.replace("-x-", "-yz")).toString(form));
    };
    expect(await act(page, /^Edit and send/, { "Send to": to }, edit)).toBe("Repaired 1 message.");
    expect(await channel.get(to, { noAck: true })).toMatchObject({ content: Buffer.from(body.replace("-x-", "-yz")) });
  });

  it("keeps the types of edited headers, and the line breaks of a header and of a compressed body", async () => {
    const { channel, http } = site;
    for (const queue of ["typed", "retyped"]) await site.fill(queue, []);
    const headers = { id: { "!": "long", value: 2 ** 60 }, key: Buffer.from([1, 2]), trace: "a\r\nb" };
    channel.sendToQueue("typed", gzipSync("a\rb"), { headers });
    await channel.waitForConfirms();
    const page = await site.open("queues/%2F/typed/messages");
    await page.locator("summary").click();
    const edits = { "Value of id": `${2n ** 61n}`, "Value of key": "AwQ=", "Value of trace": "a\nc", Payload: "a\nc" };
    expect(await act(page, /^Edit and send/, { "Send to": "retyped", ...edits })).toBe("Repaired 1 message.");
    expect(await http.get("queues/%2F/retyped/peek")).toMatchObject([
      { properties: { headers: { id: `${2n ** 61n}` } } },
    ]);
    const message = await channel.get("retyped", { noAck: true });
    expect(message).toHaveProperty("properties.headers", { id: 2 ** 61, key: Buffer.from([3, 4]), trace: "a\r\nc" });
    expect(message && String(gunzipSync(message.content))).toBe("a\rc");
  });

  it("keeps the type of an edited long integer of Service Bus", async () => {
    const client = connect(connectionString(site.gateway.port));
    await client.createSender("bulk").sendMessages({ body: "x", applicationProperties: { id: 2 ** 60 } });
    const page = await site.open("servicebus/bulk/messages");
    await page.locator("summary").click();
    expect(await act(page, /^Edit and send/, { "Send to": "parked", "Value of id": "7" })).toBe("Repaired 1 message.");
    const [message] = await client.createReceiver("parked", { receiveMode: "receiveAndDelete" }).receiveMessages(1);
    expect(message?.applicationProperties).toEqual({ id: 7 });
  });

  it("grants only the rights that were entered", async () => {
    await site.addUser("narrow", "", { configure: "^a$", write: "^b$", read: "^c$" });
    await site.addUser("fresh", "");
    const page = await site.open("admin");
    await page.getByRole("cell", { name: "^c$" }).waitFor();
    await page.getByRole("cell", { name: "fresh", exact: true }).waitFor();
    for (const User of ["narrow", "fresh"]) await act(page, "Grant access", { User, Read: "^d$" });
    expect(await site.http.get("permissions/%2F/narrow")).toMatchObject({
      configure: "^a$",
      write: "^b$",
      read: "^d$",
    });
    expect(await site.http.get("permissions/%2F/fresh")).toMatchObject({ configure: "^$", write: "^$", read: "^d$" });
  });

  it("never replaces in a form that creates", async () => {
    const { http } = site;
    await site.fill("present", []);
    await site.addUser("limited", "");
    const rule = "servicebus/events%2FSubscriptions%2Faudit";
    for (const [path, body] of [
      [`${rule}/rules/corr`, { filter: "a = 1" }],
      ["vhosts/present", {}],
      ["exchanges/%2F/present", { type: "direct" }],
      ["outlets/%2F/present", { exchange: "present" }],
      ["user-limits/limited/max-connections", { value: 3 }],
      ["topic-permissions/%2F/limited", { exchange: "amq.topic", write: "^a", read: "^a" }],
    ] as const)
      expect((await http.ask("PUT", path, body)).status, path).toBeLessThan(300);
    const page = await site.open("");
    for (const [place, button, fields] of [
      [`${rule}/routing`, "New rule", { Name: "CORR", "SQL filter": "b = 2" }],
      ["queues/%2F", "New queue", { Name: "present" }],
      ["exchanges/%2F", "New exchange", { Name: "present" }],
      ["exchanges/%2F/present/nats", "Create an outlet", { Name: "present" }],
      ["vhosts", "New virtual host", { Name: "present" }],
      ["admin", "Limit a user", { User: "limited", Value: "9" }],
      ["admin", "Restrict routing keys", { User: "limited", "Topic exchange": "amq.topic" }],
    ] as const) {
      await page.goto(`${http.url}/#/${place}`);
      if (place === "admin") await page.getByRole("button", { name: "Edit the user limited" }).waitFor();
      expect(await refusal(page, button, fields), button).toContain("already exists");
    }
    expect((await http.get(rule)).rules).toContainEqual(expect.objectContaining({ name: "corr", filter: "a = 1" }));
  });

  it("neither creates in a form that edits, nor undoes another user's edit", async () => {
    const { http } = site;
    const meanwhile = (method: string, path: string, body?: object) => async () =>
      void (await http.ask(method, path, body));
    await site.addUser("leaver", "");
    await http.ask("PUT", "servicebus/leaver", { kind: "queue" });
    await http.ask("PUT", "policies/%2F/shared", { pattern: "^none$", definition: { "message-ttl": 1 } });
    const page = await site.open("admin");
    expect(await refusal(page, "Edit the user leaver", {}, meanwhile("DELETE", "users/leaver"))).toContain("deleted");
    await page.goto(`${http.url}/#/servicebus/leaver`);
    expect(await refusal(page, "Edit", {}, meanwhile("DELETE", "servicebus/leaver"))).toContain("deleted");
    for (const path of ["users/leaver", "servicebus/leaver"]) expect((await http.ask("GET", path)).status).toBe(404);
    await page.goto(`${http.url}/#/policies/%2F`);
    const other = meanwhile("PUT", "policies/%2F/shared", { pattern: "^none$", definition: { "message-ttl": 2 } });
    expect(await refusal(page, "Edit the policy shared", { Priority: "3" }, other)).toContain("changed meanwhile");
    expect((await http.get("policies/%2F/shared")).definition).toEqual({ "message-ttl": 2 });
  });

  const POLICY = { pattern: "^none$", definition: { "message-ttl": 1 } };
  const SHOVEL = {
    value: { "src-uri": "amqp://", "src-queue": "slow-a", "dest-uri": "amqp://", "dest-queue": "slow-b" },
  };
  it.each([
    ["admin", "Edit the user slow", "users/slow", { password: PASSWORD, tags: "administrator" }, undefined],
    ["policies/%2F", "Edit the policy slow", "policies/%2F/slow", POLICY, { ...POLICY, priority: 9 }],
    ["shovels/%2F", "Edit the shovel slow", "parameters/shovel/%2F/slow", SHOVEL, undefined],
  ])("at %s, undoes no change that overtakes it on a slow connection", async (place, button, path, first, second) => {
    const { http } = site;
    await http.ask("PUT", path, first);
    const page = await site.open(place);
    let changed: unknown;
    await page.route("**/slow", async (route) => {
      if (route.request().method() === "PUT") {
        await http.ask(second ? "PUT" : "DELETE", path, second);
        changed = (await http.ask("GET", path)).body;
      }
      await route.continue();
    });
    expect(await refusal(page, button, {})).toContain("meanwhile. Nothing was saved.");
    expect((await http.ask("GET", path)).body).toEqual(changed);
    await http.ask("DELETE", path);
  });

  it.each([
    ["success", "Purged 2 messages"],
    ["failure", "Purge failed: "],
  ])("reports the %s of an action whose dialog was closed on a slow connection", async (queue, notice) => {
    await site.fill(queue, numbered(2));
    const page = await site.open(`queues/%2F/${queue}`);
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    await page.route("**/contents", (route) => released.then(() => route.continue()));
    await page.getByRole("button", { name: "Purge" }).click();
    await page.locator("dialog [type=submit]").click();
    await page.locator("dialog [type=submit]:disabled").waitFor();
    await page.keyboard.press("Escape");
    await page.locator("dialog").waitFor({ state: "detached" });
    if (queue === "failure") await site.channel.deleteQueue(queue);
    release();
    await page.locator(".notice").getByText(notice).waitFor();
  });

  it("does not undo another user's edit of the same property of an entity", async () => {
    await site.http.ask("PUT", "servicebus/shared", { kind: "queue" });
    const page = await site.open("servicebus/shared");
    const change = (properties: object) => async () =>
      void (await site.http.ask("PUT", "servicebus/shared", { properties }));
    const edit = { "Lock duration": "PT20S" };
    expect(await refusal(page, "Edit", edit, change({ LockDuration: "PT40S" }))).toContain("changed meanwhile");
    await page.reload();
    expect(await act(page, "Edit", edit, change({ MaxDeliveryCount: 3 }))).toBe("Saved shared.");
    const { properties } = await site.http.get("servicebus/shared");
    expect(properties).toMatchObject({ LockDuration: "PT20S", MaxDeliveryCount: "3" });
  });

  it.each([
    ["servicebus/swap", "Delete queue", "servicebus/swap", { kind: "queue" }, { kind: "topic" }],
    [
      "exchanges/%2F/amq.direct/nats",
      "Delete the outlet swap",
      "outlets/%2F/swap",
      { exchange: "amq.direct" },
      { exchange: "amq.fanout" },
    ],
  ])("at %s, deletes no other object that has taken the name", async (place, button, path, shown, other) => {
    const { http } = site;
    await http.ask("PUT", path, shown);
    const replace = async (): Promise<void> => {
      await http.ask("DELETE", path);
      await http.ask("PUT", path, other);
    };
    expect(await refusal(await site.open(place), button, {}, replace)).toContain("Nothing was deleted");
    expect((await http.ask("DELETE", path)).status).toBe(204);
  });

  it("names a ticked message that a consumer has taken", async () => {
    await site.fill("taken", numbered(2));
    const [{ sequence }] = await site.http.get("queues/%2F/taken/peek");
    const page = await site.open("queues/%2F/taken/messages");
    for (const row of [0, 1]) await page.getByRole("checkbox").nth(row).check();
    expect(await act(page, "Delete selected", {}, async () => void (await site.channel.get("taken")))).toBe(
      `Deleted 1 of 2 messages. Not found, perhaps because of a consumer: message ${sequence}.`,
    );
  });

  it("counts the delayed messages that a deletion would end", async () => {
    const { channel } = site;
    await channel.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
    channel.publish("later", "", Buffer.from("x"), { headers: { "x-delay": 3_600_000 } });
    const retry = { "x-queue-type": "quorum", "x-delayed-retry-type": "all", "x-delayed-retry-min": 3_600_000 };
    await channel.assertQueue("retrying", { arguments: retry });
    channel.sendToQueue("retrying", Buffer.from("x"));
    await channel.waitForConfirms();
    const message = await channel.get("retrying");
    if (message) channel.reject(message, true);
    await expect.poll(() => site.http.get("queues/%2F/retrying/delayed")).toMatchObject({ messages: 1 });
    for (const [place, button] of [
      ["queues/%2F/retrying", "Delete queue"],
      ["exchanges/%2F/later", "Delete exchange"],
    ] as const) {
      const page = await site.open(place);
      const count = () =>
        expect.poll(() => page.getByRole("dialog").textContent()).toContain("would delete 1 message.");
      expect(await act(page, button, {}, count)).toContain("This deleted 1 message.");
    }
  });

  it("moves the ticked messages of several pages", async () => {
    await site.fill("paged", numbered(25));
    await site.fill("ticked", []);
    const page = await site.open("queues/%2F/paged/messages");
    for (const row of [0, 1]) await page.getByRole("checkbox").nth(row).check();
    await page.getByRole("button", { name: "Next" }).click();
    await page.getByRole("listitem").filter({ hasText: "m20" }).getByRole("checkbox").check();
    expect(await act(page, "Move selected", { Target: "ticked" })).toBe("Moved 3 messages.");
    expect(await site.http.get("queues/%2F/ticked/peek")).toMatchObject(
      ["m0", "m1", "m20"].map((payload) => ({ payload })),
    );
    await page.getByRole("button", { name: "Move all" }).waitFor();
  });

  it("says where a move has stopped", async () => {
    await site.fill("many", numbered(10));
    await site.channel.assertQueue("small", { maxLength: 4 });
    const page = await site.open("queues/%2F/many/messages");
    expect(await act(page, "Move all", { Target: "small" })).toMatch(/stopped after 4 of 10 messages: .* full/);
    await expect.poll(() => page.locator("summary").count()).toBe(6);
  });

  it("creates a subscription with its filter, or not at all", async () => {
    const { http } = site;
    await http.ask("PUT", "servicebus/sales", { kind: "topic" });
    const page = await site.open("servicebus/sales/routing");
    const fields = { Name: "eu", "Kind of filter": "SQL" };
    await refusal(page, "New subscription", { ...fields, "SQL filter": "region = = 1" });
    expect((await http.get("servicebus/sales")).subscriptions).toEqual([]);
    await act(page, "New subscription", { ...fields, "SQL filter": "region = 'eu'" });
    for (const region of ["eu", "us"])
      await http.ask("POST", "servicebus/sales/send", { payload: region, properties: { headers: { region } } });
    expect(await http.get("servicebus/sales%2FSubscriptions%2Feu/peek")).toMatchObject([{ payload: "eu" }]);
    expect((await http.ask("PUT", "servicebus/sales", { filter: "1=1" })).status).toBe(400);
  });

  it("names what an export leaves out, offers the passwords, and counts what an import changes", async () => {
    const { http } = site;
    const value = {
      "src-uri": "amqp://",
      "src-queue": "in",
      "dest-uri": `amqp://admin:${PASSWORD}@/`,
      "dest-queue": "out",
    };
    await http.ask("PUT", "parameters/shovel/%2F/secret", { value });
    await http.ask("PUT", "policies/%2F/lost", { pattern: "^none$", definition: { "message-ttl": 1 } });
    const page = await site.open("definitions");
    const save = async (): Promise<Buffer> => {
      const [file] = await Promise.all([
        page.waitForEvent("download"),
        page.getByRole("button", { name: "Export" }).click(),
      ]);
      return readFileSync(await file.path());
    };
    expect(String(await save())).not.toContain(PASSWORD);
    await page.getByText("left out: the passwords of shovel secret").waitFor();
    await page.getByLabel("Include secrets").check();
    const buffer = await save();
    expect(String(buffer)).toContain(PASSWORD);
    await http.ask("PUT", "policies/%2F/lost", { pattern: "^other$", definition: { "message-ttl": 1 } });
    await http.ask("DELETE", "parameters/shovel/%2F/secret");
    const choose = () =>
      page.getByLabel("File").setInputFiles({ name: "d.json", mimeType: "application/json", buffer });
    expect(await act(page, "Import", {}, choose)).toContain("Items: 1 created, 1 replaced.");
  });

  it("warns that a shovel from another broker's exchange loses its waiting messages", async () => {
    const ends = {
      "src-exchange": "amq.topic",
      "src-exchange-key": "none",
      "dest-uri": "amqp://",
      "dest-queue": "copies",
    };
    const uris = {
      remote: `amqp://admin:${PASSWORD}@127.0.0.1:${site.gateway.port}`,
      local: `amqp://admin:${PASSWORD}@/`,
    };
    for (const [name, uri] of Object.entries(uris))
      await site.http.ask("PUT", `parameters/shovel/%2F/${name}`, { value: { "src-uri": uri, ...ends } });
    const page = await site.open("shovels/%2F");
    for (const name of Object.keys(uris)) {
      for (const verb of ["Edit", "Restart", "Delete"]) {
        await page.getByRole("button", { name: `${verb} the shovel ${name}` }).click();
        const text = await page.getByRole("dialog").textContent();
        expect(text?.includes("will be lost"), `${verb} ${name}`).toBe(name === "remote");
        await page.keyboard.press("Escape");
      }
      await site.http.ask("DELETE", `parameters/shovel/%2F/${name}`);
    }
  });

  it("creates a shovel from a stream, and shows the stream and its backlog", async () => {
    // Without stored users, the embedded NATS server admits the test.
    const { gateway, http, channel } = await startSite({ args: ["--profile", "rabbitmq"] });
    const nats = await connectNats({ servers: gateway.natsUrl });
    onTestFinished(() => nats.close());
    const client = jetstream(nats);
    await (await client.jetstreamManager()).streams.add({ name: "SALES", subjects: ["sales.>"] });
    const page = await site.open("shovels/%2F", "admin", http.url);
    const source = { "NATS subject": "sales.>", "+JetStream stream": "SALES", "+JetStream consumer": "to-amqp" };
    const fields = { Name: "sales", ...source, "Destination exchange": "sold" };
    expect(await act(page, "New events from NATS", fields)).toBe("Saved the shovel sales.");
    const row = page.getByRole("row").filter({ hasText: "sales.> in stream SALES" });
    const cell = (title: string) => () => row.locator(`[data-title=${title}]`).textContent();
    // The backlog stays in the stream until the destination has a binding.
    await expect.poll(cell("Pending")).toBe("0");
    for (const body of numbered(3)) await client.publish("sales.eu", body);
    await expect.poll(cell("Pending")).toBe("3");
    await channel.assertExchange("sold", "fanout");
    await channel.assertQueue("sold");
    await channel.bindQueue("sold", "sold", "");
    await expect.poll(cell("Pending")).toBe("0");
    await expect.poll(async () => (await channel.checkQueue("sold")).messageCount).toBe(3);
  });
});

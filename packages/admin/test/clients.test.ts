import { expect, it } from "vitest";
import { describeClients, toClient } from "../src/health/clients.ts";

it.each([
  ["app", { connection_name: "billing" }, "client billing (user app, 10.0.0.7:50412)"],
  ["", { connection_name: "billing" }, "client billing (10.0.0.7:50412)"],
  ["guest", {}, "client guest@10.0.0.7:50412"],
  ["", { product: "rhea" }, "client rhea@10.0.0.7:50412"],
])("a health warning names the user %j with %j and its host once", (user, clientProperties, text) => {
  expect(describeClients([toClient({ user, peer: "10.0.0.7:50412", clientProperties })])).toBe(text);
});

// A virtual host can be deleted between the opening of all virtual hosts and the read of its part of a list.

import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { ofEach } from "../src/http/management/reports/reports.ts";
import type { Session } from "../src/http/management/sessions.ts";

function listWhileFailing(isDeleted: boolean, only?: string): Promise<readonly string[]> {
  let names = ["a", "b"];
  const session = fake<Session>({ virtualHosts: async () => names, manage: async () => ({}) });
  return ofEach(session, only, (_, name) => {
    if (name === "a") return [name];
    if (isDeleted) names = ["a"];
    throw new Error("no answer");
  });
}

it("a list of all virtual hosts omits one that was deleted meanwhile", async () => {
  expect(await listWhileFailing(true)).toEqual(["a"]);
});

it("a list fails if its virtual host still exists, or is the one that the request names", async () => {
  await expect(listWhileFailing(false)).rejects.toThrow("no answer");
  await expect(listWhileFailing(true, "b")).rejects.toThrow("no answer");
});

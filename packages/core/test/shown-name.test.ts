import { expect, it } from "vitest";
import { consumerFields, shownName } from "../src/ports/records/shown-name.ts";

it("shows a priority level as its queue, and never with a tab", () => {
  const name = "priority-3=097";
  expect(shownName({ name, level: { queue: "a=2Eb", queueId: 7, priority: 3 } })).toBe("a.b");
  expect(shownName(name)).toBe(name);
});

it("splits a consumer of the shared stream into virtual host and queue", () => {
  expect(consumerFields("shop=2Eeu@app=2Eq=401")).toEqual({ vhost: "shop.eu", queue: "app.q@1" });
  expect(consumerFields("app=2Eq")).toEqual({ queue: "app.q" });
});

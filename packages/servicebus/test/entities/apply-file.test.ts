import { describe, expect, it } from "vitest";
import type { EntityDescription } from "../../src/descriptions/description.ts";
import { changesOf } from "../../src/entities/apply-file.ts";
import { parseEntityFile } from "../../src/entities/file.ts";
import type { EntityRecord } from "../../src/entities/records.ts";

function read(entity: object, kind: "Queues" | "Topics" = "Queues"): readonly EntityDescription[] {
  const namespace = { Name: "n", Queues: [], Topics: [], [kind]: [entity] };
  return parseEntityFile(JSON.stringify({ UserConfig: { Namespaces: [namespace] } })).entities;
}

function changes([before]: readonly EntityDescription[], [after]: readonly EntityDescription[]): readonly string[] {
  if (before === undefined || after === undefined) throw new Error("the file names an entity");
  const record: EntityRecord = { ...before, createdAt: 0, updatedAt: 0, file: before };
  return changesOf(after, JSON.parse(JSON.stringify(record)) as EntityRecord);
}

describe("the changes of an entity in the file", () => {
  it("name the changed properties, with the defaults of omitted ones", () => {
    const after = read({ Name: "a", Properties: { LockDuration: "PT5S", UserMetadata: "x" } });
    expect(changes(read({ Name: "a" }), after)).toEqual([
      "LockDuration from PT1M to PT5S",
      "UserMetadata from none to x",
    ]);
    const rule = { Name: "r", Properties: { FilterType: "Sql", SqlFilter: { SqlExpression: "x = 1" } } };
    const subscribed = (...Rules: object[]): readonly EntityDescription[] =>
      read({ Name: "t", Subscriptions: [{ Name: "s", Rules }] }, "Topics").slice(1);
    expect(changes(subscribed(), subscribed(rule))).toEqual([
      'rules from [{"name":"$Default","filter":"1=1"}] to [{"name":"r","filter":"x = 1"}]',
    ]);
    expect(changes(read({ Name: "a" }), read({ Name: "a" }, "Topics"))).toContain("from a queue to a topic");
  });

  it("are empty if nothing has changed, however often the file is read", () => {
    const entity = { Name: "a", Properties: { DefaultMessageTimeToLive: "PT1H", MaxDeliveryCount: 10 } };
    expect(changes(read(entity), read(entity))).toEqual([]);
  });
});

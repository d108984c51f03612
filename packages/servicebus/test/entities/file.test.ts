import { describe, expect, it } from "vitest";
import { readOptions } from "../../src/descriptions/description.ts";
import { parseDuration } from "../../src/descriptions/duration.ts";
import { EntityFileError, parseEntityFile } from "../../src/entities/file.ts";

function fileOf(...queues: readonly object[]): string {
  return JSON.stringify({ UserConfig: { Namespaces: [{ Name: "sbemulatorns", Queues: queues, Topics: [] }] } });
}

describe("a duration", () => {
  it.each([
    ["PT1M", 60_000],
    ["PT0.5S", 500],
    ["P14D", 14 * 86_400_000],
    ["P1DT2H3M4S", 93_784_000],
    ["P10675199DT2H48M5.4775807S", Number.POSITIVE_INFINITY],
    ["P10675199DT2H48M5.477539S", Number.POSITIVE_INFINITY],
  ])("%s is read", (text, milliseconds) => {
    expect(parseDuration(text)).toBe(milliseconds);
  });

  it.each(["", "P", "PT", "1M", "P1M", "P1Y", "PT1", "P1DT", "PT1M "])("'%s' is none", (text) => {
    expect(parseDuration(text)).toBeUndefined();
  });
});

describe("the file of entities", () => {
  it("is the emulator's, with its comments", () => {
    const text = `{
      // the sample that everybody copies
      "UserConfig": {
        "Namespaces": [{
          "Name": "sbemulatorns",
          "Queues": [{
            "Name": "queue.1", /* http://no.comment */
            "Properties": {
              "DeadLetteringOnMessageExpiration": true,
              "DefaultMessageTimeToLive": "PT1H",
              "DuplicateDetectionHistoryTimeWindow": "PT20S",
              "ForwardDeadLetteredMessagesTo": "",
              "ForwardTo": "",
              "LockDuration": "PT30S",
              "MaxDeliveryCount": 3,
              "RequiresDuplicateDetection": false,
              "RequiresSession": false
            }
          }, { "Name": "b" }],
          "Topics": []
        }],
        "Logging": { "Type": "File" }
      }
    }`;
    const [first, second] = parseEntityFile(text).entities.map((entity) => ({ ...entity, ...readOptions(entity) }));
    const read = { lockDuration: 30_000, maxDeliveryCount: 3, timeToLive: 3_600_000, deadLetterExpired: true };
    expect(first).toMatchObject({ kind: "queue", path: "queue.1", ...read });
    expect(first).not.toHaveProperty("forwardTo");
    const defaults = { lockDuration: 60_000, maxDeliveryCount: 10, deadLetterExpired: false };
    expect(second).toMatchObject({ path: "b", timeToLive: Number.POSITIVE_INFINITY, ...defaults });
  });

  it.each([
    [
      { Name: "q", LockDuration: "PT5S" },
      "a queue (q): LockDuration is ignored; the known keys here are Name, Properties",
    ],
    [{ Name: "q", Properties: { LockDurration: "PT1M" } }, "q: LockDurration is ignored"],
  ])("warns about the unknown key in %j", (queue, warning) => {
    const { entities, warnings } = parseEntityFile(fileOf(queue));
    expect(entities).toEqual([{ kind: "queue", path: "q", properties: {}, rules: [] }]);
    expect(warnings).toEqual([expect.stringContaining(warning)]);
  });

  it("allows trailing commas and MaxSizeInMegabytes", () => {
    const text = fileOf({ Name: "q", Properties: { UserMetadata: "a,]", MaxSizeInMegabytes: 1024 } });
    const { entities, warnings } = parseEntityFile(text.replace("1024}}", "1024, /* last */ },},"));
    expect(entities[0]?.properties).toEqual({ UserMetadata: "a,]", MaxSizeInMegabytes: "1024" });
    expect(warnings).toEqual([]);
  });

  it.each([
    ["{", "invalid JSON at line 1, column 2: close brace expected"],
    ["{}", "UserConfig is missing"],
    [fileOf({ Name: "q", Properties: { LockDuration: "1 minute" } }), 'q: LockDuration is "1 minute"'],
    [fileOf({ Name: "q", Properties: { LockDuration: "PT6M" } }), "at most PT5M"],
    [fileOf({ Name: "q", Properties: { MaxDeliveryCount: 0 } }), "MaxDeliveryCount must be a whole number"],
    [fileOf({ Name: "q", Properties: { AutoDeleteOnIdle: "PT4M" } }), "AutoDeleteOnIdle must be at least PT5M"],
    [
      fileOf({ Name: "q", Properties: { DuplicateDetectionHistoryTimeWindow: "PT10S" } }),
      "q: DuplicateDetectionHistoryTimeWindow must be at least PT20S and at most P7D",
    ],
    [
      fileOf({ Name: "q", Properties: { Status: "Off" } }),
      "Status must be one of Active, Disabled, SendDisabled, ReceiveDisabled",
    ],
    [fileOf({ Name: "q", Properties: { ForwardTo: "r" } }), "q forwards to r, which is not a queue or topic"],
    [fileOf({ Name: "/q" }), "is not a valid entity name"],
    [fileOf({ Name: "q" }, { Name: "Q" }), "two entities have the name Q"],
  ])("%s is refused: %s", (text, why) => {
    expect(() => parseEntityFile(text)).toThrow(EntityFileError);
    expect(() => parseEntityFile(text)).toThrow(why);
  });
});

it("reads ~ in a name as /, as Azure's portal writes it", () => {
  const namespace = { Queues: [{ Name: "a~b", Properties: { ForwardTo: "c~d" } }], Topics: [{ Name: "c~d" }] };
  const { entities } = parseEntityFile(JSON.stringify({ UserConfig: { Namespaces: [namespace] } }));
  expect(entities).toMatchObject([{ path: "a/b", properties: { ForwardTo: "c/d" } }, { path: "c/d" }]);
});

it("accepts the RequiresPreprocessing of Aspire's filters without a warning", () => {
  const Properties = { FilterType: "Correlation", CorrelationFilter: { Label: "a", RequiresPreprocessing: false } };
  const Topics = [{ Name: "t", Subscriptions: [{ Name: "s", Rules: [{ Name: "r", Properties }] }] }];
  const { warnings = [] } = parseEntityFile(JSON.stringify({ UserConfig: { Namespaces: [{ Name: "n", Topics }] } }));
  expect(warnings).toEqual([]);
});

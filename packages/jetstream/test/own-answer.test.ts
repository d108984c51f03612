import { expect, it } from "vitest";
import { isAnswerOf } from "../src/publish/own-answer.ts";

const ERROR = '"error":{"code":429,"err_code":10167,"description":"too many requests"}';

it.for<[boolean, string, string, string?]>([
  [true, '{"stream":"S","seq":7}', ""],
  [true, '{"stream":"S","seq":7,"duplicate": true}', ""],
  [true, '{"stream":"S","domain":"hub","seq":7,"batch":"b","count":2}', "hub"],
  [true, `{${ERROR},"stream":"S","seq":0}`, "hub"],
  [true, `{${ERROR},"stream":"S","seq":0}`, "", "429 Too Many Requests"],
  [true, "", "hub", "503\r\nNats-Subject: a"],
  [false, '{"stream":"S","seq":7}', "hub"],
  [false, '{"stream":"S","domain":"hub","seq":7}', ""],
  [false, '{"stream":"S","domain":"hub2","seq":7}', "hub"],
  [false, '{"stream":"S2","seq":7}', ""],
  [false, '{"stream":"S","seq":null}', ""],
  [false, '{"stream":"S","status":"ok"}', ""],
  [false, '{"stream":"S', ""],
  [false, `{${ERROR}}`, ""],
  [false, `{${ERROR},"stream":"T","seq":0}`, "", "429 Too Many Requests"],
  [false, "null", ""],
  [false, "", ""],
  [false, "", "", "503 Busy"],
  [false, "busy", "", "503"],
])("it is %s that '%s' is an answer of the stream S in the domain '%s'", ([expected, text, domain, status]) => {
  const head = status === undefined ? undefined : Buffer.from(`NATS/1.0 ${status}\r\n\r\n`);
  expect(isAnswerOf({ name: "S", domain }, { head, body: Buffer.from(text) })).toBe(expected);
});

it.for([
  ["Zürich", '{"stream":"Zürich","seq":7}'],
  ["R&D", `{${ERROR},"stream":"R\\u0026D","seq":0}`],
  ["S", '{"stream":"S","domain":"hub","seq":7}'],
] as const)("the stream %s, whose domain is unknown, may answer %s", ([name, text]) => {
  expect(isAnswerOf({ name }, { head: undefined, body: Buffer.from(text) })).toBe(true);
});

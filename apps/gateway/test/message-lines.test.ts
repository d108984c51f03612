import { expect, it } from "vitest";
import { fromJsonLine } from "../src/cli/message-lines.ts";

it.each([
  ["[]", "must be a JSON object"],
  ["\xff", "not UTF-8"],
  ['{"body":""}', 'unknown field "body"'],
  ['{"payload":""}', "exchange is missing"],
  ['{"exchange":"","routing_key":"","payload":"!","payload_encoding":"base64"}', "invalid base64"],
])("refuses the line %s", (line, reason) => {
  expect(() => fromJsonLine(Buffer.from(line, "latin1"))).toThrow(reason);
});

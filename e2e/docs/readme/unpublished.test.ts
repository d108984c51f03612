/** Until the gateway is published, a document that runs `amqp-gateway` says before what does so in a clone. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { blocks, root } from "./documents.ts";

const commands = blocks.filter(
  ({ language, code }) => ["sh", "console"].includes(language) && /\bamqp-gateway [-a-z]/.test(code),
);

test.each(commands)("$document:$line", ({ document, line }) => {
  const before = readFileSync(join(root, document), "utf8").split("\n").slice(0, line);
  expect(before.join(" ")).toContain("In a clone, write `npm start --` for `amqp-gateway`.");
});

/** The tables in the documentation are those of the code. */
import { readFileSync } from "node:fs";
import { notImplemented } from "@amqp/broker";
import { SETTINGS } from "@amqp/gateway";
import { expect, test } from "vitest";
import { program } from "../../../apps/gateway/src/cli/program.ts";
import { OUTCOMES, REASONS } from "../../../packages/admin/src/health/discard-json.ts";
import { KINDS } from "../../../packages/admin/src/health/troubles.ts";
import { ROUTES } from "../../../packages/admin/src/http/management/routes/routes.ts";
import { RABBITMQ_PLUGINS } from "../../../packages/admin/src/rabbitmq-plugins.ts";
import { DOCUMENTS, withTables } from "../../../scripts/readme.mjs";
import { DIFFERENCES } from "../../harness/differences.ts";

const code = {
  refusals: notImplemented(),
  differences: DIFFERENCES,
  settings: SETTINGS,
  routes: ROUTES,
  plugins: RABBITMQ_PLUGINS,
  commands: program(),
  warnings: KINDS,
  reasons: REASONS,
  outcomes: OUTCOMES,
};

test.each(DOCUMENTS)("%s has the tables of the code (node scripts/readme.mjs updates it)", (path) => {
  const text = readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");
  expect(text).toBe(withTables(text, code));
});

test("every table is in a document", () => {
  const texts = DOCUMENTS.map((path) => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8")).join("");
  for (const name of Object.keys(code)) expect(texts).toMatch(new RegExp(`<!-- ${name} -->[\\s\\S]+<!-- /${name} -->`));
});

/**
 * Prints the tables that come from the code into the documentation: what is not implemented, the differences from
 * RabbitMQ, the settings, the commands, the HTTP routes, the health warnings and the discards.
 *
 * Run `node scripts/readme.mjs` after changing any of them and building. e2e/docs/readme/tables.test.ts compares the
 * files with the code.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

/** @import { NotImplemented } from "../packages/broker/src/index.ts" */
/** @import { Setting } from "../apps/gateway/src/index.ts" */
/**
 * @typedef {object} Code the rows of every table
 * @property {readonly NotImplemented[]} refusals
 * @property {Readonly<Record<string, {rabbitmq: string, here: string}>>} differences
 * @property {Readonly<Record<string, Setting>>} settings
 * @property {readonly {method: string, parts: readonly string[], summary?: string | undefined}[]} routes
 * @property {readonly {names: readonly string[], isBuiltIn: boolean, advice?: string}[]} plugins
 * @property {CommandTree} commands
 * @property {Readonly<Record<string, readonly [severity: string, title: string, remedy: string]>>} warnings
 * @property {Readonly<Record<string, string>>} reasons
 * @property {Readonly<Record<string, string>>} outcomes
 */
/**
 * @typedef {{name(): string, summary(): string, description(): string, commands: readonly CommandTree[]}} CommandTree
 */

/** The documents with tables, relative to the repository. */
export const DOCUMENTS = [
  "docs/reference/differences.md",
  "docs/operators/settings.md",
  "docs/reference/http-api.md",
  "docs/operators/commands.md",
  "docs/operators/runbook.md",
  "docs/operators/discards.md",
];

/**
 * Markdown table rows may hold no bare bar.
 * @param {string} text
 */
const cell = (text) => text.replaceAll("|", "\\|");

/**
 * @param {string[]} head
 * @param {(string | undefined)[][]} rows
 */
const table = (head, rows) =>
  [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`).join("\n");

/** Differences from RabbitMQ that the table of refusals or docs/reference/differences.md already states. */
const STATED_ELSEWHERE = new Set([
  ...["recover-async", "prefetch-size", "immediate", "flow-false", "transactions", "refusal-remedies"],
  ...["headers-exchange", "predeclared-exchanges", "exchange-to-exchange", "hash-before-the-end", "queue-arguments"],
  ...["names", "server-names", "publish-keys", "control-characters", "partial-wildcard", "direct-wildcard"],
  ...["global-prefetch", "confirms-in-order", "empty-vhost"],
]);

/** @type {Record<string, (code: Code) => string>} */
const TABLES = {
  refusals: ({ refusals }) =>
    table(
      ["not implemented", "reply text"],
      refusals.map((row) => [cell(row.what), cell(row.answer)]),
    ),

  differences: ({ differences }) =>
    table(
      ["case", "RabbitMQ 4", "this broker"],
      Object.entries(differences)
        .filter(([id]) => !STATED_ELSEWHERE.has(id))
        .map(([id, { rabbitmq, here }]) => [id.replaceAll("-", " "), cell(rabbitmq), cell(here)]),
    ),

  plugins: ({ plugins }) =>
    table(
      ["plugins, after `rabbitmq_`", "built in", "note"],
      plugins.map(({ names, isBuiltIn, advice = "" }) => [
        `\`${names.join("`, `")}\``,
        isBuiltIn ? "yes" : "no",
        advice,
      ]),
    ),

  routes: ({ routes }) => {
    const additions = Map.groupBy(
      routes.filter(({ summary }) => summary),
      ({ summary }) => summary,
    );
    /** @param {Code["routes"][number]} route */
    const show = ({ method, parts }) =>
      `\`${method} ${parts.join("/").replace(/:(\w+)/g, (_, name) => name.toUpperCase())}\``;
    return table(
      ["request", "effect"],
      [...additions].map(([summary, alike]) => [alike.map(show).join(", "), summary]),
    );
  },

  commands: ({ commands }) => table(["command", "effect"], commandRows(commands, "")),

  warnings: ({ warnings }) =>
    table(
      ["kind", "severity", "meaning", "alerts", "remedy"],
      Object.entries(warnings).map(([kind, [severity, title, remedy]]) => [
        `\`${kind}\``,
        severity,
        title,
        alertsOf(kind).join(", "),
        cell(remedy),
      ]),
    ),

  reasons: ({ reasons }) => table(["reason", "meaning"], meaningRows(reasons)),

  outcomes: ({ outcomes }) => table(["outcome", "meaning"], meaningRows(outcomes)),

  settings: ({ settings }) =>
    [...Map.groupBy(Object.values(settings), ({ group }) => group)]
      .map(
        ([group, rows]) =>
          `### ${group} settings\n\n${table(["variable", "flag", "default", "description"], rows.map(toRow))}`,
      )
      .join("\n\n"),
};

/** @param {Readonly<Record<string, string>>} meanings */
const meaningRows = (meanings) =>
  Object.entries(meanings).flatMap(([name, text]) => (text ? [[`\`${name}\``, text]] : []));

/**
 * Lists the commands that have no subcommands.
 * @param {CommandTree} parent
 * @param {string} prefix
 * @returns {string[][]}
 */
function commandRows(parent, prefix) {
  return parent.commands.flatMap((command) => {
    const name = `${prefix}${command.name()}`;
    // Only the scripts of `completion` call this one.
    if (name === "complete") return [];
    if (command.commands.length > 0) return commandRows(command, `${name} `);
    return [[`\`${name}\``, cell(command.summary() || command.description()).replaceAll("\n", " ")]];
  });
}

/**
 * Finds the alert rules that watch a kind of health warning, or the metric of the same name.
 * @param {string} kind
 */
function alertsOf(kind) {
  const rules = readFileSync(new URL("../deploy/prometheus/alerts.yml", import.meta.url), "utf8").split("- alert: ");
  const watches = new RegExp(`"${kind}"|amqp_${kind.replaceAll("-", "_")}\\b`);
  return rules.filter((rule) => watches.test(rule)).map((rule) => `\`${rule.split("\n")[0]}\``);
}

/** @param {Setting & {type?: {schema?: {minimum?: number, maximum?: number}}}} setting */
function toRow({ env, flag, value, fallback, about, type }) {
  const { minimum, maximum } = type?.schema ?? {};
  const range = value !== "PORT" && Number(maximum) < Number.MAX_SAFE_INTEGER ? ` (${minimum} to ${maximum})` : "";
  const form = cell(value === undefined ? flag : `${flag} ${value}`);
  return [`\`${env}\``, `\`${form}\``, fallback ? `\`${fallback}\`` : "", cell(about) + range];
}

/**
 * A document as it should be: what stands between `<!-- name -->` and `<!-- /name -->` is replaced by the table of that
 * name.
 * @param {string} text
 * @param {Code} code
 */
export function withTables(text, code) {
  return text.replace(/<!-- (\w+) -->[\s\S]*?<!-- \/\1 -->/g, (_, name) => {
    const print = TABLES[name];
    if (print === undefined) throw new Error(`there is no table ${name}, only ${Object.keys(TABLES).join(", ")}`);
    return `<!-- ${name} -->\n\n${print(code)}\n\n<!-- /${name} -->`;
  });
}

if (process.argv[1] !== undefined && import.meta.url === pathToFileURL(process.argv[1]).href) {
  /** @param {string} path */
  const load = (path) => import(new URL(`../${path}`, import.meta.url).href);
  const { notImplemented } = await load("packages/broker/dist/index.js");
  const { SETTINGS } = await load("apps/gateway/dist/index.js");
  const { DIFFERENCES } = await load("e2e/harness/differences.ts");
  const { ROUTES } = await load("packages/admin/src/http/management/routes/routes.ts");
  const { RABBITMQ_PLUGINS: plugins } = await load("packages/admin/src/rabbitmq-plugins.ts");
  const { program } = await load("apps/gateway/src/cli/program.ts");
  const { KINDS: warnings } = await load("packages/admin/src/health/troubles.ts");
  const { REASONS: reasons, OUTCOMES: outcomes } = await load("packages/admin/src/health/discard-json.ts");
  const code = {
    refusals: notImplemented(),
    differences: DIFFERENCES,
    settings: SETTINGS,
    routes: ROUTES,
    plugins,
    commands: program(),
    warnings,
    reasons,
    outcomes,
  };
  for (const path of DOCUMENTS) {
    const file = new URL(`../${path}`, import.meta.url);
    writeFileSync(file, withTables(readFileSync(file, "utf8"), code));
  }
}

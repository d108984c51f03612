// The settings whose logins are compared with RabbitMQ's, and the files and variables that express them.
import { writeFileSync } from "node:fs";
import { join, sep } from "node:path";

/** The first value of each dimension is the default of RabbitMQ's image. */
export const DIMENSIONS = {
  user: ["unset", "guest:guest", "admin:admin", "ada:default"],
  rights: ["unset", "no configure", "monitoring without write"],
  definitions: ["none", "no users", "ada", "ada and guest"],
  loopback: ["unset", "guest", "admin and ada", "none"],
  syntax: ["rabbitmq.conf", "variables", "advanced.config", "arguments"],
  start: ["first", "after the same settings", "after no settings"],
} as const;

type Dimension = keyof typeof DIMENSIONS;
type Paired = { readonly [Name in Dimension]: (typeof DIMENSIONS)[Name][number] };

export interface Case extends Omit<Paired, "start" | "user"> {
  readonly user: Paired["user"] | "admin:earlier";
  readonly start:
    | Paired["start"]
    | "after another default password"
    | "after no definitions"
    | "after definitions"
    | "after replacing the user"
    | "after deleting the only user"
    | "after changing its password";
}

export const PLAIN: Paired = {
  user: "unset",
  rights: "unset",
  definitions: "none",
  loopback: "unset",
  syntax: "rabbitmq.conf",
  start: "first",
};

/** Settings that are common in compose files, and the steps of their start scripts. */
const COMMON: readonly Partial<Case>[] = [
  { user: "admin:admin", definitions: "ada", syntax: "variables" },
  { user: "guest:guest", definitions: "ada" },
  { rights: "no configure", definitions: "ada" },
  { definitions: "no users" },
  { user: "admin:admin", rights: "monitoring without write", syntax: "advanced.config" },
  { user: "guest:guest", start: "after replacing the user" },
  { start: "after deleting the only user" },
  { user: "guest:guest", syntax: "variables", start: "after changing its password" },
  { user: "admin:admin", start: "after another default password" },
  { user: "admin:admin", definitions: "ada", start: "after no definitions" },
  { user: "admin:admin", start: "after definitions" },
];

export function pairsOf(settings: Case): readonly string[] {
  const values = Object.keys(DIMENSIONS).map((name) => `${name}: ${settings[name as Dimension]}`);
  return values.flatMap((one, at) => values.slice(at + 1).map((other) => `${one}, ${other}`));
}

export function allCombinations(): readonly Case[] {
  let cases: Case[] = [PLAIN];
  for (const [name, values] of Object.entries(DIMENSIONS))
    cases = cases.flatMap((each) => values.map((value) => ({ ...each, [name]: value })));
  return cases;
}

/** Returns the common cases, and adds others until each pair of values of two dimensions occurs. */
export function chooseCases(): readonly Case[] {
  const chosen: Case[] = COMMON.map((each) => ({ ...PLAIN, ...each }));
  const candidates = allCombinations();
  for (;;) {
    const covered = new Set(chosen.flatMap(pairsOf));
    const gains = candidates.map((each) => pairsOf(each).filter((pair) => !covered.has(pair)).length);
    const most = Math.max(...gains);
    if (most === 0) return chosen;
    chosen.push(candidates[gains.indexOf(most)] as Case);
  }
}

/** Returns the settings of the start that wrote the data, if there was one. */
export function earlierSettings(settings: Case): Case | undefined {
  const { start } = settings;
  if (start === "first") return undefined;
  if (start === "after no settings") return PLAIN;
  if (start === "after another default password") return { ...settings, user: "admin:earlier" };
  if (start === "after no definitions") return { ...settings, definitions: "none" };
  return start === "after definitions" ? { ...settings, definitions: "ada" } : settings;
}

/** One setting as lines of rabbitmq.conf, and as a term of the application `rabbit`. */
interface Setting {
  readonly lines: readonly string[];
  readonly term: readonly [name: string, value: string];
}

const binaries = (texts: readonly string[]): string => `[${texts.map((text) => `<<"${text}">>`)}]`;

function rightsOf({ rights }: Case): readonly Setting[] {
  if (rights === "unset") return [];
  const patterns = rights === "no configure" ? ["^$", ".*", ".*"] : [".*", "^$", ".*"];
  const lines = ["configure", "write", "read"].map((right, at) => `default_permissions.${right} = ${patterns[at]}`);
  const permissions: Setting = { lines, term: ["default_permissions", binaries(patterns)] };
  if (rights === "no configure") return [permissions];
  return [permissions, { lines: ["default_user_tags.monitoring = true"], term: ["default_user_tags", "[monitoring]"] }];
}

function loopbackOf({ loopback }: Case): readonly Setting[] {
  if (loopback === "unset") return [];
  if (loopback === "none") return [{ lines: ["loopback_users = none"], term: ["loopback_users", "[]"] }];
  const names = loopback.split(" and ");
  return [{ lines: names.map((name) => `loopback_users.${name} = true`), term: ["loopback_users", binaries(names)] }];
}

function writeDefinitions({ definitions }: Case, folder: string): readonly Setting[] {
  if (definitions === "none") return [];
  const names = definitions === "no users" ? [] : definitions.split(" and ");
  const users = names.map((name) => ({ name, password: "imported", tags: ["management"] }));
  const permissions = names.map((user) => ({ user, vhost: "/", configure: ".*", write: ".*", read: "^$" }));
  const path = join(folder, "definitions.json").replaceAll(sep, "/");
  writeFileSync(path, JSON.stringify({ vhosts: [{ name: "/" }], users, permissions }));
  return [{ lines: [`load_definitions = ${path}`], term: ["load_definitions", `"${path}"`] }];
}

/** Writes the files into `folder`, and returns the variables. `base`: the first lines of rabbitmq.conf. */
export function writeSettings(settings: Case, folder: string, base: readonly string[] = []): Record<string, string> {
  const { user, syntax } = settings;
  const [conf, advanced] = [join(folder, "rabbitmq.conf"), join(folder, "advanced.config")];
  const env: Record<string, string> = { RABBITMQ_CONFIG_FILE: conf, RABBITMQ_ADVANCED_CONFIG_FILE: advanced };
  const all = [...rightsOf(settings), ...loopbackOf(settings), ...writeDefinitions(settings, folder)];
  for (const [at, text] of (user === "unset" ? [] : user.split(":")).entries()) {
    const key = at === 0 ? "default_user" : "default_pass";
    if (syntax === "variables") env[`RABBITMQ_${key.toUpperCase()}`] = text;
    else all.push({ lines: [`${key} = ${text}`], term: [key, `<<"${text}">>`] });
  }
  const lines = syntax === "rabbitmq.conf" || syntax === "variables" ? all.flatMap((each) => each.lines) : [];
  writeFileSync(conf, [...base, ...lines, ""].join("\n"));
  writeFileSync(advanced, `[{rabbit, [${syntax === "advanced.config" ? all.map(({ term }) => `{${term}}`) : ""}]}].\n`);
  if (syntax === "arguments")
    env.RABBITMQ_SERVER_START_ARGS = all.map(({ term }) => `-rabbit ${term.join(" ")}`).join(" ");
  return env;
}

/** The JSON Schema with which editors complete and check the configuration file. */
import { USERS_SCHEMA } from "../auth/users.ts";
import { fileKey } from "../sources/gather.ts";
import type { Setting } from "./setting.ts";
import { SETTINGS } from "./settings.ts";

export function fileSchema(): object {
  const settings = Object.values<Setting>(SETTINGS).filter((setting) => setting !== SETTINGS.config);
  const table = toTable(new Map(settings.map((setting) => [fileKey(setting), setting])));
  return { $schema: "http://json-schema.org/draft-07/schema#", title: "amqp-gateway settings", ...table };
}

/** Each prefix of a key can name a table: `tls-cert` is also `cert` in `[tls]`. */
function toTable(settings: ReadonlyMap<string, Setting>): object {
  const prefixes = [...settings.keys()].flatMap((key) =>
    [...key.matchAll(/-/g)].map(({ index }) => key.slice(0, index)),
  );
  const properties = Object.fromEntries([...settings].map(([key, setting]) => [key, toValue(setting)]));
  for (const prefix of new Set(prefixes)) {
    const inner = [...settings].filter(([key]) => key.startsWith(`${prefix}-`));
    const table = toTable(new Map(inner.map(([key, setting]) => [key.slice(prefix.length + 1), setting])));
    properties[prefix] = settings.has(prefix) ? { anyOf: [properties[prefix], table] } : table;
  }
  return { type: "object", properties, additionalProperties: false };
}

function toValue(setting: Setting): object {
  const { type, value = "", about, fallback } = setting;
  const untyped = { type: ["string", "number", ...(value.endsWith(",...") ? ["array"] : [])] };
  return {
    description: fallback === undefined ? about : `${about}; default ${fallback}`,
    ...(setting === SETTINGS.users ? USERS_SCHEMA : (type?.schema ?? untyped)),
  };
}

/**
 * `amqp-gateway config`: the settings in force, as a configuration file that says where each value comes from.
 * Passwords and the like are masked.
 */
import { stringify } from "smol-toml";
import { readAuthMode } from "../../config/auth/users.ts";
import { SETTING_NAMES, SETTINGS, type SettingName } from "../../config/settings/settings.ts";
import { fileKey, type Gathered, type Given } from "../../config/sources/gather.ts";

const MASK = "***";

/** The settings that have a value, one a line. */
export function showConfig(gathered: Gathered): string {
  const rows = SETTING_NAMES.flatMap((name) => {
    const given = name === "auth" ? readAuthMode(gathered) : gathered[name];
    // The file cannot name itself.
    if (given === undefined || name === "config") return [];
    // As a line of a settings file, this default would turn off the logins that stored users keep on.
    if (name === "auth" && given.isDefault)
      return [{ line: '# auth = "none"', origin: "default, unless users are stored" }];
    const origin = given.isDefault ? "default" : given.from;
    return [{ line: stringify({ [fileKey(SETTINGS[name])]: shown(name, given) }).trimEnd(), origin }];
  });
  const width = Math.max(...rows.map(({ line }) => line.length).filter((length) => length <= 60));
  return rows.map(({ line, origin }) => `${line.padEnd(width)}  # ${origin}\n`).join("");
}

function shown(name: SettingName, { text }: Given): string | number | boolean {
  const { secret, value } = SETTINGS[name];
  // A signing key can be a shared secret.
  if (secret || (name === "oauth" && text.includes("signing_keys"))) return MASK;
  if (value === undefined) return text === "1" || text === "true";
  if (/^(0|[1-9]\d{0,14})$/.test(text)) return Number(text);
  // A login in a URL.
  return text.replaceAll(/(^|[\s,])([a-z]+:\/\/)?[^\s,]*@/gi, `$1$2${MASK}@`);
}

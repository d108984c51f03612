/** Maps RabbitMQ's logins by certificate and by OAuth 2 token onto settings. */
import type { Gathered } from "../gather.ts";
import { type Conf, take, takeAll, takeJson, takeList } from "./conf.ts";

const PARTS: Readonly<Record<string, string>> = { distinguished_name: "subject", common_name: "common-name" };

/** Changes `given`, and takes the keys that it applies out of `conf`. @throws BadSetting */
export function applyBackends(given: Gathered, conf: Conf): void {
  const listed = (prefix: RegExp, value: RegExp) =>
    [...conf].filter(([key, { text }]) => prefix.test(key) && value.test(text));
  const mechanisms = takeList(conf, "auth_mechanisms.");
  if (mechanisms[0] !== undefined)
    given.authMechanisms ??= { ...mechanisms[0], text: mechanisms.map(({ text }) => text).join() };
  // With the other auth modes, these keys are judged as restrictions.
  if (!mayHaveUsers(given)) return;
  const [[key, backend] = []] = listed(/^auth_backends\.\w+$/, /^(rabbit_auth_backend_)?oauth2?$/);
  if (key !== undefined && backend !== undefined) {
    if (listed(/^auth_backends\.\w+$/, /^(rabbit_auth_backend_)?internal$/).length === 0)
      given.oauthOnly ??= { ...backend, text: "1" };
    conf.delete(key);
    given.oauth ??= { ...backend, text: takeJson(conf, "auth_oauth2.")?.text ?? "{}" };
  }
  const external = mechanisms.find(({ text }) => text === "EXTERNAL");
  if (external === undefined) return;
  const [from, type, index] = ["from", "san_type", "san_index"].map((name) => take(conf, `ssl_cert_login_${name}`));
  const isAlternative = /^subject_alt(ernative)?_name$/.test(from?.text ?? "");
  const part = isAlternative ? `${type?.text ?? "dns"}:${index?.text ?? 0}` : (from?.text ?? "distinguished_name");
  given.certificateLogin ??= { ...((isAlternative && type) || from || external), text: PARTS[part] ?? part };
}

/** Takes the keys of a login method that is not enabled out of `conf`, and returns a warning for each. */
export function takeInactive(given: Gathered, conf: Conf): readonly string[] {
  const inactive = (prefix: string, reason: string) =>
    takeAll(conf, prefix).map(([, { from }]) => `${from} has no effect ${reason}`);
  if (!mayHaveUsers(given)) return [];
  return [
    ...inactive(
      "auth_oauth2.",
      given.oauth === undefined
        ? "without its backend: add auth_backends.1 = internal and auth_backends.2 = oauth2"
        : `beside ${given.oauth.from}`,
    ),
    ...inactive(
      "ssl_cert_login_",
      given.certificateLogin === undefined
        ? "without its mechanism: add EXTERNAL to auth_mechanisms"
        : `beside ${given.certificateLogin.from}`,
    ),
  ];
}

function mayHaveUsers({ auth }: Gathered): boolean {
  return auth?.isDefault === true || auth?.text === "users";
}

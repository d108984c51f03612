/** Maps RabbitMQ's logins by certificate and by OAuth 2 token onto settings. */
import type { Gathered, Given } from "../sources/gather.ts";
import { type Conf, take, takeAll, takeJson, takeList } from "./conf.ts";
import { isInternal, isOAuth, unenforced } from "./restrictions.ts";

const PARTS: Readonly<Record<string, string>> = { distinguished_name: "subject", common_name: "common-name" };

/** One of `auth_backends`: the backend that checks a login, and the one that gives the rights. */
interface Backend {
  readonly keys: readonly string[];
  readonly authn: Given;
  readonly authz: Given;
}

/** Changes `given`, and takes the keys that it applies out of `conf`. @throws BadSetting */
export function applyBackends(given: Gathered, conf: Conf): void {
  const mechanisms = takeList(conf, "auth_mechanisms.");
  if (mechanisms[0] !== undefined)
    given.authMechanisms ??= { ...mechanisms[0], text: mechanisms.map(({ text }) => text).join() };
  // With the other auth modes, these keys are judged as restrictions.
  if (!mayHaveUsers(given)) return;
  applyOAuth(given, conf);
  const external = mechanisms.find(({ text }) => text === "EXTERNAL");
  if (external === undefined) return;
  const [from, type, index] = ["from", "san_type", "san_index"].map((name) => take(conf, `ssl_cert_login_${name}`));
  const isAlternative = /^subject_alt(ernative)?_name$/.test(from?.text ?? "");
  const part = isAlternative ? `${type?.text ?? "dns"}:${index?.text ?? 0}` : (from?.text ?? "distinguished_name");
  given.certificateLogin ??= { ...((isAlternative && type) || from || external), text: PARTS[part] ?? part };
}

/** Applies the first backend that accepts tokens. Any further one stays in `conf`, and is judged as a restriction. */
function applyOAuth(given: Gathered, conf: Conf): void {
  const backends = backendsOf(conf);
  const tokens = backends.find(({ authn }) => isOAuth(authn.text));
  if (tokens === undefined) return;
  const { keys, authn, authz } = tokens;
  if (isInternal(authz.text)) given.oauthStoredRights ??= { ...authz, text: "1" };
  else if (!isOAuth(authz.text)) throw unenforced(authz, "use the backend internal or oauth2");
  if (!backends.some((each) => isInternal(each.authn.text))) given.oauthOnly ??= { ...authn, text: "1" };
  for (const key of keys) conf.delete(key);
  given.oauth ??= { ...authn, text: takeJson(conf, "auth_oauth2.")?.text ?? "{}" };
}

/** As in RabbitMQ, a backend that is named for only one half serves both. */
function backendsOf(conf: Conf): readonly Backend[] {
  const names = new Set([...conf.keys()].flatMap((key) => /^auth_backends\.[^.]+/.exec(key)?.[0] ?? []));
  return [...names].flatMap((name) => {
    const keys = [`${name}.authn`, name, `${name}.authz`].filter((key) => conf.has(key));
    const [authn, authz = authn, third] = keys.map((key) => conf.get(key));
    if (third !== undefined) throw unenforced(third, `remove ${name}, or its authn and authz`);
    return authn === undefined || authz === undefined ? [] : { keys, authn, authz };
  });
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

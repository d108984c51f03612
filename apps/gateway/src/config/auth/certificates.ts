/** Reads which part of a client's certificate names its user. */
import type { CertificateLogin } from "@amqp/broker";
import type { TlsConfig } from "../listeners/tls-config.ts";
import type { Gathered } from "../sources/gather.ts";
import { bad, quoted } from "../sources/values.ts";
import type { AuthConfig } from "./auth-config.ts";

/** @throws BadSetting */
export function readCertificateLogin(
  { certificateLogin: given }: Gathered,
  auth: AuthConfig,
  tls: TlsConfig | undefined,
): { readonly certificateLogin?: CertificateLogin } {
  if (given === undefined) return {};
  if (auth.kind !== "users")
    throw bad(given, "works only with stored users", { instead: "set AMQP_AUTH=users, or unset this" });
  if (tls?.verify !== true && tls?.isOptional !== true)
    throw bad(given, "needs a TLS port that asks for client certificates", {
      instead:
        "set AMQP_TLS_CA and AMQP_TLS_VERIFY=require, or ssl_options.cacertfile and ssl_options.verify = verify_peer",
    });
  if (given.text === "subject" || given.text === "common-name") return { certificateLogin: { from: given.text } };
  const [, from, index = 0] = /^(dns|email|uri)(?::(\d{1,3}))?$/.exec(given.text) ?? [];
  if (from === "dns" || from === "email" || from === "uri") return { certificateLogin: { from, index: Number(index) } };
  throw bad(given, `cannot be ${quoted(given)}`, {
    instead: "use the subject, the common name, or an alternative name of the type dns, email or uri",
  });
}

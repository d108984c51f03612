/** TLS for the NATS connections: the client's options, and a one-line remedy for each certificate error. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { readNamedFile } from "@amqp/admin/util";
import { BootError } from "@amqp/util";
import type { TlsOptions } from "@nats-io/nats-core";
import type { NatsTls } from "../config/storage/nats-config.ts";

/**
 * With TLS demanded, a server that offers none is refused before the login goes out. The client reads the files at each
 * connect, so a renewed certificate applies from the next connect; here they are only validated. @throws BootError
 */
export async function busTls(tls: NatsTls | undefined): Promise<{ tls?: TlsOptions }> {
  if (tls === undefined) return {};
  const { ca, identity, first } = tls;
  if (ca !== undefined) {
    const authorities = await readNamedFile(ca);
    if (attempt(() => new X509Certificate(authorities)) === undefined) {
      throw new BootError(`the file ${ca.path} of ${ca.from} holds no certificate`, "name a PEM file");
    }
  }
  if (identity !== undefined) {
    const { cert, key } = identity;
    const [certificate, privateKey] = [await readNamedFile(cert), await readNamedFile(key)];
    if (attempt(() => new X509Certificate(certificate).checkPrivateKey(createPrivateKey(privateKey))) !== true) {
      const what = `the key in ${key.path} (${key.from}) does not match the certificate in ${cert.path} (${cert.from})`;
      throw new BootError(what, "name two PEM files that were issued together, the key without a passphrase");
    }
  }
  return {
    tls: {
      ...(ca === undefined ? {} : { caFile: ca.path }),
      ...(identity === undefined ? {} : { certFile: identity.cert.path, keyFile: identity.key.path }),
      ...(first ? { handshakeFirst: true } : {}),
    },
  };
}

/** Explains a failure of TLS, with its remedy. Undefined where TLS is not what failed. */
export function explainTls(causes: readonly Error[]): { readonly what: string; readonly remedy: string } | undefined {
  for (const cause of causes) {
    const code = "code" in cause ? String(cause.code) : "";
    if (cause.message.includes("does not support 'tls'")) {
      return {
        what: "does not offer TLS, which the settings require",
        remedy: "enable TLS on the server, or write nats:// and unset NATS_CA",
      };
    }
    if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
      const what = `presents a certificate for another hostname (${cause.message})`;
      return { what, remedy: "use the certificate's hostname in NATS_URL" };
    }
    if (/^CERT_|SELF_SIGNED|UNABLE_TO_(VERIFY|GET)/.test(code)) {
      const what = `presents a certificate that is not trusted (${cause.message})`;
      return { what, remedy: "set NATS_CA to the certificate's CA, or renew the certificate" };
    }
    if (/ALERT_(CERTIFICATE|BAD_CERTIFICATE|UNKNOWN_CA)|BAD_CERTIFICATE/.test(code)) {
      const what = `rejects the gateway's certificate (${code})`;
      return { what, remedy: "set NATS_CERT and NATS_KEY to a certificate from a CA that the server trusts" };
    }
  }
  return undefined;
}

function attempt<T>(act: () => T): T | undefined {
  try {
    return act();
  } catch {
    return undefined;
  }
}

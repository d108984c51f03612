/** The name of the user that a client's certificate stands for, spelled as RabbitMQ spells it. */
import type { X509Certificate } from "node:crypto";

/** Which part of a certificate names the user. An alternative name is chosen by its type and its place among those, from 0. */
export type CertificateLogin =
  | { readonly from: "subject" | "common-name" }
  | { readonly from: "dns" | "email" | "uri"; readonly index: number };

/** Where RabbitMQ has another word for an attribute than OpenSSL. */
const ATTRIBUTES: Readonly<Record<string, string>> = { GN: "GIVENNAME" };
const ALTERNATIVE_NAME = /(?:^|, )([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)/g;

export function nameIn(certificate: X509Certificate, login: CertificateLogin): string | undefined {
  if ("index" in login) {
    const names = [...(certificate.subjectAltName ?? "").matchAll(ALTERNATIVE_NAME)];
    const name = names.filter(([, type]) => type?.toLowerCase() === login.from)[login.index]?.[2];
    // Node.js writes a name with special characters as a JSON string.
    return name?.startsWith('"') ? JSON.parse(name) : name;
  }
  if (login.from === "common-name")
    return [certificate.toLegacyObject().subject?.CN ?? []].flat().join(",") || undefined;
  // Node.js has escaped the values as RFC 4514 asks, and written one relative name on each line, the most general first.
  const relativeNames = (certificate.subject ?? "").split("\n").map((line) =>
    line
      .split(" + ")
      .map((pair) => pair.replace(/^[^=]+/, (type) => ATTRIBUTES[type] ?? type.toUpperCase()))
      .join("+"),
  );
  return relativeNames.reverse().join(",") || undefined;
}

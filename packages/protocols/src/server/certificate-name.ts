/** The name of the user that a client's certificate stands for, spelled as RabbitMQ spells it. */
import type { X509Certificate } from "node:crypto";

/**
 * Which part of a certificate names the user. An alternative name is chosen by its type and its place among those, from
 * 0.
 */
export type CertificateLogin =
  { readonly from: "subject" | "common-name" } | { readonly from: "dns" | "email" | "uri"; readonly index: number };

/** The attributes that RabbitMQ names, in OpenSSL's words. It writes the others as numbers. */
const NAMED =
  "SN GIVENNAME INITIALS GENERATIONQUALIFIER CN L ST O OU TITLE C SERIALNUMBER PSEUDONYM DC EMAILADDRESS UID".split(
    " ",
  );
const ALTERNATIVE_NAME = /(?:^|, )([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)/g;

/**
 * Each spelling under which the certificate's user may be stored. The first one that exists counts; the last is
 * RabbitMQ's.
 */
export function namesIn(certificate: X509Certificate, login: CertificateLogin): readonly string[] {
  if (login.from !== "subject") return [nameIn(certificate, login) ?? []].flat();
  const names = [
    // A stored user's name may have OpenSSL's words and characters.
    spell(certificate.subject, (type, value) => `${type}=${value}`),
    // Older versions of RabbitMQ name the street too.
    distinguishedName(certificate, "subject", [...NAMED, "STREET"]),
    distinguishedName(certificate, "subject"),
  ];
  return [...new Set(names)].filter((name) => name !== "");
}

export function distinguishedName(
  certificate: X509Certificate,
  part: "subject" | "issuer",
  named: readonly string[] = NAMED,
): string {
  const numbers = attributeNumbers(certificate, part).values();
  const escaped = (text: string): string => Buffer.from(text).toString("hex").toUpperCase().replace(/../g, "\\$&");
  return spell(certificate[part], (type, value) => {
    const number = numbers.next().value ?? type;
    return `${named.includes(type) ? type : number}=${value.replace(/[^ -}]+/g, escaped)}`;
  });
}

function nameIn(certificate: X509Certificate, login: CertificateLogin): string | undefined {
  if ("index" in login) {
    const names = [...(certificate.subjectAltName ?? "").matchAll(ALTERNATIVE_NAME)];
    const name = names.filter(([, type]) => type?.toLowerCase() === login.from)[login.index]?.[2];
    // Node.js writes a name with special characters as a JSON string.
    return name?.startsWith('"') ? JSON.parse(name) : name;
  }
  return [certificate.toLegacyObject().subject?.CN ?? []].flat().join(",") || undefined;
}

/**
 * Node.js has escaped the values as RFC 4514 asks, and written one relative name on each line, the most general first.
 */
function spell(name: string | undefined, write: (type: string, value: string) => string): string {
  const spellPair = (pair: string): string =>
    pair.replace(/^([^=]+)=(.*)/s, (_, type: string, value: string) =>
      write(type === "GN" ? "GIVENNAME" : type.toUpperCase(), value),
    );
  const relativeNames = (name ?? "").split("\n").map((line) => line.split(" + ").map(spellPair).join("+"));
  return relativeNames.reverse().join(",");
}

/** The object identifiers of a name's attributes, which Node.js does not tell (RFC 5280, 4.1). */
function attributeNumbers({ raw }: X509Certificate, part: "subject" | "issuer"): readonly string[] {
  const [signed] = contents(contents(raw)[0]);
  const hasVersion = signed?.[0] === 0xa0;
  const name = contents(signed)[(part === "issuer" ? 2 : 4) + Number(hasVersion)];
  return contents(name)
    .flatMap((set) => contents(set))
    .map((pair) => {
      const arcs = [0n];
      for (const byte of contents(pair)[0] ?? []) {
        arcs.push(((arcs.pop() ?? 0n) << 7n) | BigInt(byte & 0x7f));
        if (byte < 0x80) arcs.push(0n);
      }
      const [first = 0n, ...rest] = arcs.slice(0, -1);
      return [...(first < 80n ? [first / 40n, first % 40n] : [2n, first - 80n]), ...rest].join(".");
    });
}

/** The contents of consecutive DER values. */
function contents(der: Buffer = Buffer.alloc(0)): Buffer[] {
  const values: Buffer[] = [];
  let at = 0;
  while (at < der.length) {
    const short = der[at + 1] ?? 0;
    const start = at + 2 + Math.max(0, short - 0x80);
    at = start + (short < 0x80 ? short : der.subarray(at + 2, start).reduce((length, byte) => length * 256 + byte, 0));
    values.push(der.subarray(start, at));
  }
  return values;
}

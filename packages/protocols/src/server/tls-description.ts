/** Describes a connection's TLS in the words of RabbitMQ's HTTP API. */
import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { distinguishedName } from "./certificate-name.ts";

export function describeTls(
  socket: TLSSocket,
  certificate: X509Certificate | undefined,
): Readonly<Record<string, string>> {
  const suite = socket.getCipher()?.standardName.toLowerCase() ?? "";
  const [, exchange = "any", cipher = suite, hash = ""] = /^tls_(?:(.+)_with_)?(.+)_(sha\d*)$/.exec(suite) ?? [];
  const time = (text: string): string | undefined => new Date(text).toJSON()?.replace(".000", "");
  return {
    ssl_protocol: socket.getProtocol()?.toLowerCase() ?? "",
    ssl_key_exchange: exchange,
    ssl_cipher: cipher,
    ssl_hash: cipher.endsWith("cbc") ? hash : "aead",
    ...(certificate && {
      peer_cert_subject: distinguishedName(certificate, "subject"),
      peer_cert_issuer: distinguishedName(certificate, "issuer"),
      peer_cert_serial_number: certificate.serialNumber.replace(/^0+(?=.)/, ""),
      peer_cert_validity: `${time(certificate.validFrom)} - ${time(certificate.validTo)}`,
    }),
  };
}

/** Finds the certificates that have expired, or will soon. */
import { X509Certificate } from "node:crypto";
import type { TlsOptions } from "@amqp/broker";
import { type Trouble, trouble } from "./troubles.ts";

/** A certificate that expires within this time is reported. */
const EXPIRY_WARNING_MS = 14 * 24 * 3_600_000;

/** Describes the certificate's expiry. Undefined unless the certificate has expired, or will soon. */
export function expiryOf({ cert }: TlsOptions): { readonly text: string; readonly isExpired: boolean } | undefined {
  const { validTo } = new X509Certificate(cert);
  const left = Date.parse(validTo) - Date.now();
  if (left >= EXPIRY_WARNING_MS) return undefined;
  return {
    text: left < 0 ? `expired on ${validTo}, and clients will refuse it` : `expires on ${validTo}`,
    isExpired: left < 0,
  };
}

export function ofCertificate(file: string, certificate: TlsOptions): readonly Trouble[] {
  const expiry = expiryOf(certificate);
  if (expiry === undefined) return [];
  const found = trouble("certificate-expiring", `the certificate ${file} ${expiry.text}`, { file });
  return [expiry.isExpired ? { ...found, severity: "critical" } : found];
}

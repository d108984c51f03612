/** Limits the length of a peer's certificate chain, for which Node.js has no option. */
import { X509Certificate } from "node:crypto";

/** A certificate as a TLS socket reports it. */
interface Link {
  readonly raw: Buffer;
  readonly issuerCertificate?: Link;
}

/** Whether at most `depth` intermediates lead from the certificate to a root in `trusted` (PEM). */
export function isWithinDepth(peer: Link, depth: number, trusted: string): boolean {
  let link = peer;
  for (let intermediates = 0; intermediates <= depth; intermediates++) {
    const issuer: Link | undefined = link.issuerCertificate;
    // Node.js links the certificates that the peer sent by their names alone.
    if (issuer === undefined || !new X509Certificate(link.raw).verify(new X509Certificate(issuer.raw).publicKey))
      return false;
    if (issuer.issuerCertificate === issuer) return trusted.replace(/\s/g, "").includes(issuer.raw.toString("base64"));
    link = issuer;
  }
  return false;
}

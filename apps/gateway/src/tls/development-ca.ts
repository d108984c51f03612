/**
 * Certificates for development: a local CA, created on first use, and a server certificate that it signs. Clients trust
 * the CA through one environment variable, so those that insist on TLS need no code change.
 *
 *   <folder>/authority.pem   the authority with its key; whoever reads it can pretend to be any server to those who
 *                            trust it
 *   <folder>/ca.pem          its certificate alone: what clients trust. It stays the same for ten years
 *   <folder>/server.pem      the server's certificate and key, renewed when it expires or lacks a name
 */
import { generateKeyPairSync, randomBytes, X509Certificate } from "node:crypto";
import { readFile, rename, writeFile } from "node:fs/promises";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import { BootError, codeOf, isAddress, makeFolder, writeOnce } from "@amqp/util";
import type { pki } from "node-forge";
import type { DevelopmentTls } from "../config/listeners/tls-config.ts";
import type { Logger } from "../telemetry/log.ts";

const DAY_MS = 24 * 3_600_000;
const AUTHORITY_DAYS = 3650;
/** Apple's systems reject certificates with a longer validity. */
const SERVER_DAYS = 825;
/** The server certificate is renewed this many days before it expires. */
const RENEW_BEFORE_DAYS = 30;

/** Creates the missing files. @throws BootError */
export async function ensureCertificate({ ca, server, names }: DevelopmentTls, log: Logger): Promise<void> {
  const authorityFile = join(dirname(ca), "authority.pem");
  try {
    makeFolder(dirname(ca), 0o700);
    // Loaded on demand, which saves a start without certificates a few milliseconds.
    const { default: forge } = await import("node-forge");
    let authority = await read(authorityFile);
    if (authority === undefined) {
      await writeOnce(authorityFile, makeAuthority(forge));
      authority = await readFile(authorityFile, "utf8");
      log.info({ ca }, "created a certificate authority for development");
    }
    const certificate = new X509Certificate(authority);
    if ((await read(ca)) !== certificate.toString()) await replace(ca, certificate.toString(), 0o644);
    const wanted = ["localhost", "127.0.0.1", "::1", hostname(), "host.docker.internal", ...names];
    if (!isGood(await read(server), certificate, wanted)) {
      await replace(server, makeServer(forge, authority, wanted), 0o600);
    }
    log.info(
      { ca },
      `clients trust this gateway with NODE_EXTRA_CA_CERTS=${ca}; docs/users/servicebus-clients.md has other languages`,
    );
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    const remedy = `let this user write to ${dirname(ca)}, or delete it and have clients trust the new authority`;
    throw new BootError(`cannot create a certificate (${why})`, remedy, { cause: error });
  }
}

function isGood(server: string | undefined, authority: X509Certificate, names: readonly string[]): boolean {
  if (server === undefined) return false;
  const certificate = new X509Certificate(server);
  const hasName = (name: string): boolean =>
    (isAddress(name) ? certificate.checkIP(name) : certificate.checkHost(name)) !== undefined;
  const isLasting = Date.parse(certificate.validTo) - Date.now() > RENEW_BEFORE_DAYS * DAY_MS;
  return isLasting && certificate.verify(authority.publicKey) && names.every(hasName);
}

type Forge = typeof import("node-forge");

function makeAuthority(forge: Forge): string {
  // The default, PrintableString, has no underscore. node-forge does not read its own UTF-8 back, so other scripts are
  // replaced.
  const value = `amqp-gateway development CA of ${hostname().replace(/[^ -~]/g, "-")}`;
  const name = [{ name: "commonName", value, valueTagClass: forge.asn1.Type.UTF8 as number }];
  const keys = makeKeys(forge);
  const certificate = prepare(forge, keys.publicKey, AUTHORITY_DAYS);
  certificate.setSubject(name);
  certificate.setIssuer(name);
  certificate.setExtensions([
    { name: "basicConstraints", cA: true, pathLenConstraint: 0, critical: true },
    { name: "keyUsage", keyCertSign: true, critical: true },
    { name: "subjectKeyIdentifier" },
  ]);
  certificate.sign(keys.privateKey, forge.md.sha256.create());
  return `${forge.pki.certificateToPem(certificate)}${keys.pem}`;
}

function makeServer(forge: Forge, authority: string, names: readonly string[]): string {
  const keys = makeKeys(forge);
  const certificate = prepare(forge, keys.publicKey, SERVER_DAYS);
  const signer = forge.pki.certificateFromPem(authority);
  certificate.setSubject([{ name: "commonName", value: "amqp-gateway" }]);
  certificate.setIssuer(signer.subject.attributes);
  const altNames = names.map((name) => (isAddress(name) ? { type: 7, ip: name } : { type: 2, value: name }));
  certificate.setExtensions([
    { name: "basicConstraints", cA: false, critical: true },
    { name: "keyUsage", digitalSignature: true, keyEncipherment: true, critical: true },
    { name: "extKeyUsage", serverAuth: true },
    { name: "subjectAltName", altNames },
    { name: "authorityKeyIdentifier", keyIdentifier: signer.generateSubjectKeyIdentifier().getBytes() },
  ]);
  const key = authority.slice(authority.indexOf("-----BEGIN RSA PRIVATE KEY-----"));
  certificate.sign(forge.pki.privateKeyFromPem(key), forge.md.sha256.create());
  return `${forge.pki.certificateToPem(certificate)}${keys.pem}`;
}

interface Keys {
  readonly publicKey: pki.rsa.PublicKey;
  readonly privateKey: pki.rsa.PrivateKey;
  readonly pem: string;
}

function makeKeys(forge: Forge): Keys {
  const { privateKey: pem } = generateKeyPairSync("rsa", {
    modulusLength: 2048,
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs1", format: "pem" },
  });
  const privateKey = forge.pki.privateKeyFromPem(pem);
  return { privateKey, publicKey: forge.pki.setRsaPublicKey(privateKey.n, privateKey.e), pem };
}

function prepare(forge: Forge, publicKey: pki.rsa.PublicKey, days: number): pki.Certificate {
  const certificate = forge.pki.createCertificate();
  certificate.publicKey = publicKey;
  // A number that is positive in DER.
  certificate.serialNumber = `01${randomBytes(15).toString("hex")}`;
  // Clocks of virtual machines are behind now and then.
  certificate.validity.notBefore = new Date(Date.now() - DAY_MS);
  certificate.validity.notAfter = new Date(Date.now() + (days - 1) * DAY_MS);
  return certificate;
}

/** Reads a text file. Undefined where there is no such file. */
async function read(file: string): Promise<string | undefined> {
  try {
    return await readFile(file, "utf8");
  } catch (error) {
    if (codeOf(error) === "ENOENT") return undefined;
    throw error;
  }
}

/** Replaces the file atomically. */
async function replace(file: string, text: string, mode: number): Promise<void> {
  const draft = `${file}.${randomBytes(4).toString("hex")}`;
  await writeFile(draft, text, { mode });
  await rename(draft, file);
}

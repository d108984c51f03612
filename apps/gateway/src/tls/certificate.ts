/**
 * Reads and validates the gateway's TLS certificate, and reloads it when its files change, so that a renewal closes no
 * connection. The broker itself takes only PEM text.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { stat } from "node:fs/promises";
import { expiryOf } from "@amqp/admin";
import { type NamedFile, readNamedFile } from "@amqp/admin/util";
import type { TlsOptions } from "@amqp/broker";
import { BootError, Lifetime } from "@amqp/util";
import type { TlsConfig } from "../config/listeners/tls-config.ts";
import type { Logger } from "../telemetry/log.ts";
import { type Listing, listingOf, refreshListing } from "./trust-provider.ts";
import { readTrustStore, trustStoreFiles } from "./trust-store.ts";

/** TLS options with the warnings about their trust store. */
type Certificate = TlsOptions & { readonly warnings?: readonly string[] };

/** Each poll is one stat per file. */
const POLL_INTERVAL_MS = 2_000;

/** Reads the certificate's files. @throws BootError with the setting that names the file, and the remedy */
export async function readCertificate(files: TlsConfig): Promise<Certificate> {
  const authority = files.ca ?? files.chain;
  const [cert, key, ca] = await Promise.all([
    readNamedFile(files.cert),
    readNamedFile(files.key),
    authority && readNamedFile(authority),
  ]);
  const leaf = parse(files.cert, "certificate", "-----BEGIN CERTIFICATE-----", () => {
    return new X509Certificate(cert);
  });
  const { passphrase } = files;
  const kind = passphrase === undefined ? "private key without a passphrase" : "private key with the given passphrase";
  const privateKey = parse(files.key, kind, "openssl pkey writes one", () => createPrivateKey({ key, passphrase }));
  if (!leaf.checkPrivateKey(privateKey)) {
    const { key, cert } = files;
    const what = `the key in ${key.path} (${key.from}) does not match the certificate in ${cert.path} (${cert.from})`;
    throw new BootError(what, "use the matching key, and put the server certificate first in its file");
  }
  if (ca !== undefined && authority !== undefined) {
    parse(authority, "certificate", "-----BEGIN CERTIFICATE-----", () => new X509Certificate(ca));
  }
  return {
    ...files.rules,
    ...(await readTrustStore(files)),
    cert,
    key: passphrase === undefined ? key : privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
    requireClientCertificate: files.verify,
    ...(files.isOptional && { requestClientCertificate: true }),
    ...(ca === undefined ? {} : { ca }),
  };
}

function parse<T>({ path, from }: NamedFile, what: string, how: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new BootError(`the file ${path} of ${from} holds no ${what}`, `name a PEM file (${how})`, { cause: error });
  }
}

const served: WeakMap<TlsConfig, TlsOptions> = new WeakMap();

/** The certificate that clients get. After a failed renewal it differs from the one in the files. */
export function servedCertificate(files: TlsConfig): TlsOptions | undefined {
  return served.get(files);
}

/** Watches the files of a served certificate. */
export class CertificateWatch {
  readonly #files: TlsConfig;
  readonly #log: Logger;
  readonly #serve: (certificate: TlsOptions) => void;
  readonly #lifetime: Lifetime = new Lifetime();
  #seen = "";
  #polling: Promise<void> | undefined;

  /** @param serve installs the certificate for new connections; throws if it is unusable */
  private constructor(files: TlsConfig, log: Logger, serve: (certificate: TlsOptions) => void) {
    this.#files = files;
    this.#log = log;
    this.#serve = serve;
    this.#lifetime.every(POLL_INTERVAL_MS, () => void this.#poll());
    if (files.trustProvider?.interval) this.#lifetime.every(files.trustProvider.interval, () => this.#refresh());
  }

  /** Starts watching the files. `certificate` is the one currently served. */
  static async start(
    files: TlsConfig,
    certificate: Certificate,
    log: Logger,
    serve: (certificate: TlsOptions) => void,
  ): Promise<CertificateWatch> {
    const watch = new CertificateWatch(files, log, serve);
    served.set(files, certificate);
    watch.#seen = await fingerprint(files);
    logCertificate(log, certificate, "loaded the certificate");
    if (files.trustProvider) watch.#warnOf(await listingOf(files.trustProvider));
    return watch;
  }

  /**
   * Reads the files even if they are unchanged. Never rejects: an unusable certificate is logged, and the old one
   * stays.
   */
  async reload(): Promise<void> {
    await this.#refresh();
    await this.#polling;
    this.#seen = await fingerprint(this.#files);
    await this.#read();
  }

  stop(): void {
    this.#lifetime.end();
  }

  async #refresh(): Promise<void> {
    const { trustProvider } = this.#files;
    if (trustProvider === undefined) return;
    this.#warnOf(await refreshListing(trustProvider));
    await this.#polling;
    if (!this.#lifetime.hasEnded) await this.#poll();
  }

  #warnOf({ warning }: Listing): void {
    if (warning !== undefined) this.#log.warn(warning);
  }

  async #poll(): Promise<void> {
    if (this.#polling !== undefined) return;
    this.#polling = this.#readChanged();
    await this.#polling;
    this.#polling = undefined;
  }

  async #readChanged(): Promise<void> {
    const now = await fingerprint(this.#files);
    if (now === this.#seen) return;
    this.#seen = now;
    await this.#read();
  }

  async #read(): Promise<void> {
    try {
      const certificate = await readCertificate(this.#files);
      this.#serve(certificate);
      served.set(this.#files, certificate);
      logCertificate(this.#log, certificate, "reloaded the certificate for new connections");
    } catch (error) {
      // Only one file of the pair may have been written so far; writing the other triggers another reload.
      const why = error instanceof Error ? error.message : String(error);
      this.#log.error(`keeping the previous certificate: ${why}`);
      // A client that has left the trust store is refused all the same.
      const [trusted, previous] = [await readTrustStore(this.#files), served.get(this.#files)];
      if (trusted && previous) this.#serve({ ...previous, ...trusted });
    }
  }
}

/**
 * A value that changes when a file is written or replaced, its symlink changes, or the provider lists other
 * certificates.
 */
async function fingerprint({ cert, key, chain, ca = chain, trustStore, trustProvider }: TlsConfig): Promise<string> {
  const files = [cert, key, ...(ca === undefined ? [] : [ca])].map(({ path }) => path);
  const trusted = trustStore === undefined ? [] : await trustStoreFiles(trustStore);
  const states = await Promise.all([...files, ...trusted].map((path) => stat(path).catch(() => undefined)));
  const listed = trustProvider === undefined ? [] : [...(await listingOf(trustProvider)).fingerprints.values()].sort();
  return [...states.map((state) => (state ? `${state.ino} ${state.size} ${state.mtimeMs}` : "none")), ...listed].join(
    ",",
  );
}

function logCertificate(log: Logger, options: Certificate, what: string): void {
  const { subject, validTo, fingerprint256 } = new X509Certificate(options.cert);
  const fields = { subject: subject?.replaceAll("\n", ", "), validTo, fingerprint: fingerprint256 };
  log.info(fields, what);
  for (const warning of options.warnings ?? []) log.warn(warning);
  const expiry = expiryOf(options);
  if (expiry !== undefined) log.warn(fields, `the certificate ${expiry.text}: renew it`);
}

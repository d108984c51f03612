/** The configuration of a port with TLS. */
import type { NamedFile } from "./named-file.ts";

/** A port with TLS. The files are PEM. */
export interface TlsConfig {
  /** 0 selects a free port. */
  readonly port: number;
  readonly cert: NamedFile;
  readonly key: NamedFile;
  readonly ca: NamedFile | undefined;
  /** Clients must have a certificate that `ca` signed. */
  readonly verify: boolean;
  /** The gateway makes the certificate itself. */
  readonly development?: DevelopmentTls;
}

/** A certificate that the gateway makes for itself. Paths of PEM files. */
export interface DevelopmentTls {
  /** The authority that clients trust. */
  readonly ca: string;
  /** The certificate, and its key. */
  readonly server: string;
  /** Host names in addition to localhost and the machine's own name. */
  readonly names: readonly string[];
}

// A certificate authority for one test: issues certificates for servers and clients with the system's openssl, into a
// folder that goes with the test.
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "./owned.ts";

/** Paths of PEM files. */
export interface Pair {
  readonly cert: string;
  readonly key: string;
}

/**
 * Why TLS cannot be tried here, or undefined where it can. `AMQP_CLIENTS_REQUIRED=1` (as in CI) makes that an error
 * instead of a reason to skip.
 */
export function missingOpenssl(): string | undefined {
  if (spawnSync("openssl", ["version"], { stdio: "ignore" }).status === 0) return undefined;
  const reason = "openssl is not installed: no certificate can be issued";
  if (process.env.AMQP_CLIENTS_REQUIRED === "1") throw new Error(reason);
  console.warn(`SKIPPED: ${reason}`);
  return reason;
}

export class Authority {
  readonly folder: string = temporaryFolder("authority");
  /** Its own certificate. */
  readonly ca: string = join(this.folder, "ca.pem");
  readonly #key: string = join(this.folder, "ca.key");
  #issued = 0;

  constructor(name = "test authority", parent?: Authority) {
    const constraints = ["-addext", "basicConstraints=critical,CA:TRUE", "-addext", "keyUsage=critical,keyCertSign"];
    const to = ["-keyout", this.#key, "-out", this.ca];
    if (parent !== undefined) to.push("-CA", parent.ca, "-CAkey", parent.#key);
    openssl("req", "-x509", ...EC, "-nodes", "-days", "2", "-subj", `/CN=${name}`, ...constraints, ...to);
  }

  /** A certificate of that name for `localhost` and 127.0.0.1, for servers and clients. */
  issue(name: string, subject?: string): Pair {
    return this.#issue(name, subject, (request) => {
      const signer = ["-CA", this.ca, "-CAkey", this.#key, "-set_serial", `${1000 + this.#issued}`];
      return ["x509", "-req", "-in", request, ...signer, "-days", "1"];
    });
  }

  /** The same, but expired. Only `openssl ca` sets past dates in both OpenSSL 3.0 and 3.6. */
  issueExpired(name: string): Pair {
    return this.#issue(name, undefined, (request) => {
      const [config, database] = [`${request}.cnf`, `${request}.index`];
      const settings = [`database=${database}`, `serial=${request}.serial`, "policy=names"];
      writeFileSync(database, "");
      writeFileSync(config, ["[authority]", ...settings, "[names]", "commonName=supplied", ""].join("\n"));
      const setup = ["-config", config, "-name", "authority", "-outdir", this.folder, "-batch", "-notext"];
      const signer = ["-cert", this.ca, "-keyfile", this.#key, "-md", "sha256", "-create_serial"];
      return ["ca", ...setup, "-in", request, ...signer, "-startdate", "200101000000Z", "-enddate", "200102000000Z"];
    });
  }

  /** `signing` returns the openssl command that signs a request file. */
  #issue(name: string, subject: string | undefined, signing: (request: string) => readonly string[]): Pair {
    const at = join(this.folder, `${++this.#issued}-${name}`);
    const [cert, key, request, extensions] = [`${at}.pem`, `${at}.key`, `${at}.csr`, `${at}.ext`];
    openssl(
      "req",
      "-new",
      "-utf8",
      ...EC,
      "-nodes",
      "-subj",
      subject ?? `/CN=${name}`,
      "-keyout",
      key,
      "-out",
      request,
    );
    writeFileSync(
      extensions,
      "subjectAltName=DNS:localhost,IP:127.0.0.1\nbasicConstraints=CA:FALSE\nextendedKeyUsage=serverAuth,clientAuth\n",
    );
    openssl(...signing(request), "-extfile", extensions, "-out", cert);
    return { cert, key };
  }
}

/** The contents of PEM files, one after the other. */
export function pem(...files: readonly string[]): string {
  return files.map((file) => readFileSync(file, "utf8")).join("");
}

const EC = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-pkeyopt", "ec_param_enc:named_curve"] as const;

function openssl(...args: readonly string[]): void {
  execFileSync("openssl", args, { stdio: ["ignore", "ignore", "pipe"] });
}

/**
 * Reads the settings of the trust store's HTTP provider, which are named as the `trust_store` keys of rabbitmq.conf.
 */

import { toFile } from "@amqp/admin/util";
import { isLoopback } from "@amqp/util";
import { fromJson, take } from "../rabbitmq/conf.ts";
import { integer } from "../settings/setting-types.ts";
import type { Given } from "../sources/gather.ts";
import { bad, parseAs } from "../sources/values.ts";

/** A server that lists client certificates. */
export interface TrustProvider {
  readonly url: string;
  /** Milliseconds between two refreshes; 0 turns them off. */
  readonly interval: number;
  /** Milliseconds for one refresh. */
  readonly timeout: number;
  readonly caFile: string | undefined;
  readonly depth: number | undefined;
  /** The gateway's certificate at that server. */
  readonly client:
    | { readonly certFile: string; readonly keyFile: string; readonly passphrase: string | undefined }
    | undefined;
}

/** Values that ask for what is always done. */
const ALWAYS = /^ssl_options(=none|\.(verify=verify_peer|fail_if_no_peer_cert=.*|crl_check=false))$/;

/** @throws BadSetting */
export function readTrustProvider(source: Given): TrustProvider {
  const conf = fromJson(source, "trust_store.");
  const [url, interval, timeout] = ["url", "refresh_interval", "https_request_timeout"].map((key) => take(conf, key));
  const [ca, cert, key, password, depth] = ["cacertfile", "certfile", "keyfile", "password", "depth"].map((name) =>
    take(conf, `ssl_options.${name}`),
  );
  for (const [name, value] of conf)
    if (!ALWAYS.test(`${name}=${value.text}`))
      throw bad(value, "is not supported", { instead: "remove it; docs/operators/tls.md lists the keys" });
  const parsed = URL.parse(url?.text ?? "");
  // Whoever can alter the list in transit can admit any client.
  if (parsed?.protocol !== "https:" && !(parsed?.protocol === "http:" && isLoopback(parsed.hostname)))
    throw bad(url ?? source, "has no https URL", { instead: "set trust_store.url; http works only on loopback" });
  if (key && !cert) throw bad(key, "needs its certificate", { instead: "set trust_store.ssl_options.certfile" });
  return {
    url: parsed.href,
    interval: 1000 * (interval ? parseAs(integer(0, 2_000_000), interval) : 30),
    timeout: timeout ? parseAs(integer(1, 600_000), timeout) : 10_000,
    caFile: ca && toFile(ca).path,
    depth: depth && parseAs(integer(0, 255), depth),
    client: cert && { certFile: toFile(cert).path, keyFile: toFile(key ?? cert).path, passphrase: password?.text },
  };
}

/** The settings of TLS and of trusted proxies. */

import { group } from "./setting.ts";
import { choice, PORT } from "./setting-types.ts";

export const TLS_SETTINGS = group("TLS and proxy", {
  tlsCert: {
    env: "AMQP_TLS_CERT",
    flag: "--tls-cert",
    value: "FILE",
    isBasic: true,
    about: "server certificate followed by its intermediates (PEM); enables TLS; reloaded when it changes",
  },
  tlsKey: {
    env: "AMQP_TLS_KEY",
    flag: "--tls-key",
    value: "FILE",
    isBasic: true,
    about: "private key of that certificate (PEM)",
  },
  tlsPort: {
    env: "AMQP_TLS_PORT",
    flag: "--tls-port",
    value: "PORT",
    type: PORT,
    about: "port for AMQP over TLS; 0 selects a free port; default 5671 with a certificate",
  },
  tlsVerify: {
    env: "AMQP_TLS_VERIFY",
    flag: "--tls-verify",
    value: "WHAT",
    fallback: "none",
    type: choice("none", "optional", "require"),
    about: "client certificates signed by AMQP_TLS_CA: none, optional, or require",
  },
  tlsCa: {
    env: "AMQP_TLS_CA",
    flag: "--tls-ca",
    value: "FILE",
    about: "CA file used to verify client certificates (PEM)",
  },
  tlsTrustStore: {
    env: "AMQP_TLS_TRUST_STORE",
    flag: "--tls-trust-store",
    value: "DIRECTORY",
    about: "folder of trusted client certificates, one per file, accepted in addition to those signed by AMQP_TLS_CA",
  },
  tlsTrustProvider: {
    env: "AMQP_TLS_TRUST_PROVIDER",
    flag: "--tls-trust-provider",
    value: "JSON",
    secret: true,
    about:
      'a server that lists further accepted client certificates; takes the trust_store keys of rabbitmq.conf: {"url":"https://…"}',
  },
  tlsOptions: {
    env: "AMQP_TLS_OPTIONS",
    flag: "--tls-options",
    value: "JSON",
    secret: true,
    about:
      'TLS versions, ciphers, key passphrase and chain depth; takes the ssl_options keys of rabbitmq.conf: {"versions.1":"tlsv1.3"}',
  },
  tlsDevelopment: {
    env: "AMQP_TLS_DEVELOPMENT",
    flag: "--tls-development",
    value: "NAME,...",
    about:
      "creates a development CA, and a certificate for this machine and these names; with the value 1, the certificate names only this machine",
  },
  trustedProxies: {
    env: "AMQP_TRUSTED_PROXIES",
    flag: "--trusted-proxies",
    value: "ADDRESS,...",
    about: "addresses or networks (10.0.0.0/8) of load balancers, which must send the PROXY protocol",
  },
});

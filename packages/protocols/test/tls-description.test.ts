import type { TLSSocket } from "node:tls";
import { fake } from "@amqp/harness/fake.ts";
import { expect, it } from "vitest";
import { describeTls } from "../src/server/tls-description.ts";

it.for([
  ["TLS_AES_256_GCM_SHA384", "1.3", "any", "aes_256_gcm", "aead"],
  ["TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", "1.2", "ecdhe_rsa", "chacha20_poly1305", "aead"],
  ["TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256", "1.2", "ecdhe_ecdsa", "aes_128_cbc", "sha256"],
  ["TLS_RSA_WITH_AES_256_CBC_SHA", "1.2", "rsa", "aes_256_cbc", "sha"],
] as const)("describes the cipher suite %s", ([standardName, version, exchange, cipher, hash]) => {
  const socket = fake<TLSSocket>({ getCipher: () => ({ standardName }), getProtocol: () => `TLSv${version}` });
  expect(describeTls(socket, undefined)).toEqual({
    ssl_protocol: `tlsv${version}`,
    ssl_key_exchange: exchange,
    ssl_cipher: cipher,
    ssl_hash: hash,
  });
});

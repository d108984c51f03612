/** Reads a document of a token issuer or a trust store. Unlike `fetch`, it can trust the server's own CA. It follows no redirect. */
import { readFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import { checkServerIdentity, getCACertificates } from "node:tls";
import { isWithinDepth } from "../util/chain-depth.ts";

const MAX_DOCUMENT_BYTES = 1024 * 1024;

export interface IssuerTrust {
  readonly caFile?: string | undefined;
  readonly depth?: number | undefined;
}

export interface RequestTrust extends IssuerTrust {
  /** For a server that asks for a client certificate. */
  readonly client?:
    | { readonly certFile: string; readonly keyFile: string; readonly passphrase?: string | undefined }
    | undefined;
}

export async function requestJson(url: URL, trust: RequestTrust, signal: AbortSignal): Promise<unknown> {
  return JSON.parse(await requestText(url, trust, signal, "application/json, application/jwk-set+json"));
}

export async function requestText(
  url: URL,
  { caFile, depth, client: own }: RequestTrust,
  signal: AbortSignal,
  accept: string = "*/*",
): Promise<string> {
  const ca = caFile && (await readFile(caFile, "utf8"));
  const options: RequestOptions = {
    signal,
    ca,
    ...(own && { cert: await readFile(own.certFile), key: await readFile(own.keyFile), passphrase: own.passphrase }),
    headers: {
      accept,
      connection: "close",
      "user-agent": "amqp-gateway",
    },
  };
  if (depth !== undefined) {
    // A shared agent would resume a session whose chain was not counted.
    options.agent = false;
    options.checkServerIdentity = (host, peer) =>
      isWithinDepth(peer, depth, ca ?? getCACertificates().join())
        ? checkServerIdentity(host, peer)
        : new Error(`its chain has more than ${depth} intermediate certificates`);
  }
  const client =
    url.protocol === "https:" ? process.getBuiltinModule("node:https") : process.getBuiltinModule("node:http");
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    client.get(url, options, resolve).on("error", reject),
  );
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of response) {
    size += chunk.length;
    if (size > MAX_DOCUMENT_BYTES) throw new Error(`the answer has more than ${MAX_DOCUMENT_BYTES} bytes`);
    chunks.push(chunk);
  }
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
  return new TextDecoder().decode(Buffer.concat(chunks));
}

/** Reads a JSON document of a token issuer. Unlike `fetch`, it can trust the issuer's own CA. It follows no redirect. */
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

export async function requestJson(url: URL, { caFile, depth }: IssuerTrust, signal: AbortSignal): Promise<unknown> {
  const ca = caFile && (await readFile(caFile, "utf8"));
  const options: RequestOptions = {
    signal,
    ca,
    headers: {
      accept: "application/json, application/jwk-set+json",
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
  return JSON.parse(new TextDecoder().decode(Buffer.concat(chunks)));
}

/**
 * Sends requests to a token issuer or a trust store. Unlike `fetch`, it can trust the server's own CA. It follows no
 * redirect.
 */

import type { IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import { checkServerIdentity, getCACertificates } from "node:tls";
import { readText } from "@amqp/core/ports";
import { isWithinDepth } from "@amqp/util";

const MAX_DOCUMENT_BYTES = 1024 * 1024;

export interface IssuerTrust {
  readonly caFile?: string | undefined;
  readonly depth?: number | undefined;
}

export interface RequestTrust extends IssuerTrust {
  /** The client certificate, for a server that asks for one. */
  readonly client?:
    | { readonly certFile: string; readonly keyFile: string; readonly passphrase?: string | undefined }
    | undefined;
}

interface Reply {
  readonly status: number;
  readonly text: string;
}

export async function requestJson(url: URL, trust: RequestTrust, signal: AbortSignal): Promise<unknown> {
  return JSON.parse(await requestText(url, trust, signal, "application/json, application/jwk-set+json"));
}

export async function requestText(
  url: URL,
  trust: RequestTrust,
  signal: AbortSignal,
  accept: string = "*/*",
): Promise<string> {
  const { status, text } = await send(url, trust, signal, accept);
  if (status !== 200) throw new Error(`status ${status}`);
  return text;
}

/** Resolves to the answer, whatever its status. */
export function postForm(url: URL, trust: RequestTrust, signal: AbortSignal, form: URLSearchParams): Promise<Reply> {
  return send(url, trust, signal, "application/json", form);
}

async function send(
  url: URL,
  { caFile, depth, client: own }: RequestTrust,
  signal: AbortSignal,
  accept: string,
  form?: URLSearchParams,
): Promise<Reply> {
  const ca = caFile && (await readText(caFile));
  const options: RequestOptions = {
    method: form ? "POST" : "GET",
    signal,
    ca,
    ...(own && { cert: await readText(own.certFile), key: await readText(own.keyFile), passphrase: own.passphrase }),
    headers: {
      accept,
      ...(form && { "content-type": "application/x-www-form-urlencoded" }),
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
    client.request(url, options, resolve).on("error", reject).end(form?.toString()),
  );
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of response) {
    size += chunk.length;
    if (size > MAX_DOCUMENT_BYTES) throw new Error(`the answer has more than ${MAX_DOCUMENT_BYTES} bytes`);
    chunks.push(chunk);
  }
  return { status: response.statusCode ?? 0, text: new TextDecoder().decode(Buffer.concat(chunks)) };
}

/**
 * Serves the files of the management page, which apps/console/build.mjs builds. They are read and compressed on first
 * request. The content security policy allows no other source, so a name injected as markup could not load, run or send
 * anything. With single sign-on, the page's own script may also connect to the provider.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { IncomingHttpHeaders } from "node:http";
import { gzipSync } from "node:zlib";
import type { SignOn } from "../options.ts";
import { MethodNotAllowed, notFound } from "./answer.ts";

/** Maps a URL's path to the name and the content type of its file. */
export const FILES: Readonly<Record<string, readonly [string, string]>> = {
  "/": ["index.html", "text/html; charset=utf-8"],
  "/page.js": ["page.js", "text/javascript; charset=utf-8"],
  "/sign-on.js": ["sign-on.js", "text/javascript; charset=utf-8"],
  "/page.css": ["page.css", "text/css; charset=utf-8"],
  "/icon.svg": ["icon.svg", "image/svg+xml"],
  "/notices.txt": ["notices.txt", "text/plain; charset=utf-8"],
};

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

interface PageFile {
  readonly type: string;
  readonly body: Buffer;
  readonly gzipped: Buffer;
  readonly tag: string;
}

export interface FileAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | number>>;
  readonly body?: Buffer;
}

const read: Map<string, PageFile> = new Map<string, PageFile>();

/** @throws Failure */
export function findFile(
  folder: URL,
  method: string,
  path: string,
  headers: IncomingHttpHeaders,
  signOn?: SignOn,
): FileAnswer {
  // Only the provider's configuration names its token endpoint, which may be on another host.
  const providers = signOn ? ["https:", ...signOn.clients.map(({ metadataUrl }) => new URL(metadataUrl).origin)] : [];
  const file = readFile(folder, path);
  if (method !== "GET" && method !== "HEAD") throw new MethodNotAllowed(["GET"]);
  const common = {
    etag: file.tag,
    "cache-control": "no-cache",
    "content-security-policy": [`${POLICY}; connect-src 'self'`, ...providers].join(" "),
    "x-content-type-options": "nosniff",
    "referrer-policy": "no-referrer",
    "cross-origin-opener-policy": "same-origin",
    "cross-origin-resource-policy": "same-origin",
    vary: "accept-encoding",
  };
  if (headers["if-none-match"] === file.tag) return { status: 304, headers: common };
  const isGzipped = /\bgzip\b/.test(String(headers["accept-encoding"]));
  const body = isGzipped ? file.gzipped : file.body;
  const encoding = isGzipped ? { "content-encoding": "gzip" } : {};
  return {
    status: 200,
    headers: { ...common, ...encoding, "content-type": file.type, "content-length": body.length },
    body,
  };
}

function readFile(folder: URL, path: string): PageFile {
  if (!Object.hasOwn(FILES, path)) throw notFound("the management page is at /, and the API is under /api/");
  const [name, type] = FILES[path] ?? ["", ""];
  const url = new URL(name, folder);
  const cached = read.get(url.href);
  if (cached !== undefined) return cached;
  const body = readFileSync(url);
  const tag = `"${createHash("sha256").update(body).digest("base64url").slice(0, 20)}"`;
  const file = { type, body, gzipped: gzipSync(body), tag };
  read.set(url.href, file);
  return file;
}

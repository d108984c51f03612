/**
 * Answers of the administration API as Atom documents: one entity, a page of them, or an error. Clients take names from
 * an entry's title or from its id, whichever they prefer.
 */
import { randomUUID } from "node:crypto";
import { timeOf } from "./entity-xml.ts";
import { type Node, node, writeXml } from "./xml.ts";

/** The name of the emulator's namespace, which some tools compare. */
export const NAMESPACE = "sbemulatorns";

const ATOM = { xmlns: "http://www.w3.org/2005/Atom" };

/** The request that is answered, for the links in the answer. */
export interface Origin {
  /** `http://127.0.0.1:5672`, as the client has written it. */
  readonly base: string;
  readonly apiVersion: string;
}

export interface Entry {
  readonly title: string;
  /** The entity's path, such as `topic/Subscriptions/name`. */
  readonly path: string;
  readonly createdAt: number;
  readonly updatedAt: number;
  readonly description: Node;
}

export interface Feed {
  readonly title: string;
  readonly path: string;
  readonly entries: readonly Entry[];
  /** Where the next page begins, and its length; undefined: this is the last one. */
  readonly next?: { readonly skip: number; readonly top: number } | undefined;
}

function entryNode({ title, path, createdAt, updatedAt, description }: Entry, origin: Origin): Node {
  const address = linkTo(path, origin);
  return node(
    "entry",
    [
      node("id", address),
      node("title", title, { type: "text" }),
      node("published", timeOf(createdAt)),
      node("updated", timeOf(updatedAt)),
      node("author", [node("name", NAMESPACE)]),
      node("link", "", { rel: "self", href: address }),
      node("content", [description], { type: "application/xml" }),
    ],
    ATOM,
  );
}

/** JavaScript's client takes the names from here as they stand: only what would end the path is encoded. */
function linkTo(path: string, { base, apiVersion }: Origin): string {
  return `${base}/${path.replace(/[?#%]/g, encodeURIComponent)}?api-version=${apiVersion}`;
}

export function writeEntry(entry: Entry, origin: Origin): string {
  return writeXml(entryNode(entry, origin));
}

export function writeFeed({ title, path, entries, next }: Feed, origin: Origin): string {
  const address = linkTo(path, origin);
  const links = [node("link", "", { rel: "self", href: address })];
  if (next !== undefined) {
    links.push(node("link", "", { rel: "next", href: `${address}&$skip=${next.skip}&$top=${next.top}` }));
  }
  return writeXml(
    node(
      "feed",
      [
        node("title", title, { type: "text" }),
        node("id", address),
        node("updated", timeOf(Date.now())),
        ...links,
        ...entries.map((entry) => entryNode(entry, origin)),
      ],
      ATOM,
    ),
  );
}

/** `detail` begins with the code below the status where clients look for one: `SubCode=40900. Conflict.` */
export function writeError(status: number, detail: string): string {
  const about = `TrackingId:${randomUUID()}, SystemTracker:${NAMESPACE}, Timestamp:${timeOf(Date.now())}`;
  return writeXml(node("Error", [node("Code", String(status)), node("Detail", `${detail} ${about}`)]));
}

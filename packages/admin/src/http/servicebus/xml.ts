/**
 * Writes XML from trees of plain values, and reads it as elements. Clients choose their own prefixes, so elements are
 * matched by local name.
 */
import { DOMImplementation, DOMParser, type Document, type Element, XMLSerializer } from "@xmldom/xmldom";

/** An element to write: its name with its prefix, its attributes, and its text or the elements in it. */
export interface Node {
  readonly name: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly content: string | readonly Node[];
}

export function node(
  name: string,
  content: string | readonly Node[] = "",
  attributes: Readonly<Record<string, string>> = {},
): Node {
  return { name, attributes, content };
}

export function writeXml(root: Node): string {
  const document = new DOMImplementation().createDocument(null, "");
  // A parser would read a literal carriage return as a line feed (XML 1.0, 2.11).
  return new XMLSerializer().serializeToString(toElement(root, document)).replaceAll("\r", "&#13;");
}

/** XML has no way to write the other characters. */
const INVALID_XML_CHARACTERS = /[^\t\n\r\u0020-\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/gu;

function toElement({ name, attributes, content }: Node, document: Document): Element {
  const element = document.createElement(name);
  for (const [attribute, value] of Object.entries(attributes)) element.setAttribute(attribute, value);
  if (typeof content !== "string") for (const each of content) element.appendChild(toElement(each, document));
  else if (content !== "")
    element.appendChild(document.createTextNode(content.replace(INVALID_XML_CHARACTERS, "\uFFFD")));
  return element;
}

/** XML 1.0 2.11: that of 1.1 would change more characters of a text. */
const normalizeLineEndings = (source: string): string => source.replace(/\r\n?/g, "\n");

/**
 * The limit per document. The parser's time grows with the square of the depth: 250 KB could keep it busy for minutes.
 */
export const MAX_TAGS = 4_000;

/**
 * The root element; undefined if the text is not XML, exceeds {@link MAX_TAGS}, or has a DOCTYPE, which only attackers
 * send.
 */
export function readXml(text: string): Element | undefined {
  if (text.split("<", MAX_TAGS + 2).length > MAX_TAGS + 1) return undefined;
  let isBroken = false;
  const onError = (level: string): void => {
    if (level !== "warning") isBroken = true;
  };
  try {
    const document = new DOMParser({ onError, normalizeLineEndings }).parseFromString(text, "application/xml");
    return isBroken || document.doctype !== null ? undefined : (document.documentElement ?? undefined);
  } catch {
    return undefined; // it cannot even be recovered from
  }
}

/** The elements in it, of that name where one is given. */
export function childrenOf(element: Element | undefined, name?: string): readonly Element[] {
  if (element === undefined) return [];
  const elements = [...element.childNodes].filter((each): each is Element => each.nodeType === each.ELEMENT_NODE);
  return name === undefined ? elements : elements.filter(({ localName }) => localName === name);
}

export function childOf(element: Element | undefined, name: string): Element | undefined {
  return childrenOf(element, name)[0];
}

export function textOf(element: Element | undefined): string | undefined {
  return element?.textContent ?? undefined;
}

const INSTANCE = "http://www.w3.org/2001/XMLSchema-instance";

/** Its `i:type`, without the prefix. */
export function typeOf(element: Element): string | undefined {
  return element.getAttributeNS(INSTANCE, "type")?.replace(/^.*:/, "");
}

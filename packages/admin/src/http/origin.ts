/**
 * Which web pages may open a WebSocket. Browsers let any page connect to any address, this machine's own ports among
 * them, and name the page in `Origin`; only the server can refuse it.
 */
import { isAddress } from "@amqp/util";

/**
 * @param allowed origins such as `https://shop.example`, or `*`
 * @param host what the request names as this server, `name:port`
 */
export function isAllowedOrigin(origin: string, allowed: readonly string[], host: string, encrypted: boolean): boolean {
  if (allowed.includes("*") || allowed.some((each) => each.toLowerCase() === origin.toLowerCase())) return true;
  // Python's client sends the server itself as its origin. This port serves no page with that origin, but a page's own
  // host name can be pointed here (DNS rebinding), which TLS and plain IP addresses rule out.
  const page = URL.parse(origin);
  const server = URL.parse(`${page?.protocol ?? "http:"}//${host}`);
  if (page === null || server === null || page.host === "" || page.host !== server.host) return false;
  const name = server.hostname.replace(/^\[|\]$/g, "");
  return encrypted || name === "localhost" || isAddress(name);
}

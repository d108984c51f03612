/** Builds and parses the page's addresses, such as `#/queues/%2F/orders?sort=name`. */
import { useEffect, useState } from "preact/hooks";

export interface Route {
  /** The view, the virtual host, and a name. */
  readonly parts: readonly string[];
  readonly query: URLSearchParams;
}

export function useRoute(): Route {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setHash(location.hash);
    addEventListener("hashchange", follow);
    // The address may have changed between the first render and this effect.
    follow();
    return () => removeEventListener("hashchange", follow);
  }, []);
  return toRoute(hash);
}

function toRoute(hash: string): Route {
  const [path = "", query = ""] = hash.replace(/^#\/?/, "").split(/\?(.*)/s);
  try {
    return { parts: path.split("/").map(decodeURIComponent), query: new URLSearchParams(query) };
  } catch {
    return { parts: [""], query: new URLSearchParams() };
  }
}

export function linkTo(...parts: readonly string[]): string {
  return `#/${parts.map(encodeURIComponent).join("/")}`;
}

/** Changes query parameters without adding a history entry. An empty value removes its parameter. */
export function change({ parts, query }: Route, words: Readonly<Record<string, string>>): void {
  const next = new URLSearchParams(query);
  for (const [name, value] of Object.entries(words)) {
    if (value === "") next.delete(name);
    else next.set(name, value);
  }
  const text = next.toString();
  location.replace(`${linkTo(...parts)}${text === "" ? "" : `?${text}`}`);
}

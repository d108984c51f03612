/** Keeps the entries of a form that is part of a view, and so leaves the page with that view or with the login. */
import { createContext } from "preact";
import { useContext, useState } from "preact/hooks";
import { currentLogin } from "../api/login.ts";
import type { Row } from "./rows.ts";

/** Names the form whose entries are kept. A dialog needs none, because it stays rendered. */
export const DraftContext = createContext<string | undefined>(undefined);

/** By user, form and field. A reload of the page forgets them. */
const drafts: Map<string, readonly Row[]> = new Map();

export function hasDrafts(): boolean {
  return drafts.size > 0;
}

/** Returns the rows that this user has left in the field, and the function that stores newer ones. */
export function useDraft<Kept extends Row>(
  field: string,
): [readonly Kept[] | undefined, (rows: readonly Kept[]) => void] {
  const form = useContext(DraftContext);
  const [key] = useState(() => JSON.stringify([currentLogin()?.user, form, field]));
  const keep = (rows: readonly Kept[]): void => {
    if (form !== undefined && rows.length > 0) drafts.set(key, rows);
    else drafts.delete(key);
  };
  // Cast: only `keep` stores rows under this key.
  return [drafts.get(key) as readonly Kept[] | undefined, keep];
}

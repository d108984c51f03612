/**
 * What forms do around a change. A PUT of the API creates or replaces, so a form first reads the object again: one that
 * creates never replaces, and one that edits neither creates nor undoes another user's edit.
 */
import { messages } from "../words.ts";
import { get, NotFound } from "./api.ts";

/** Undefined if there is no object at the path. */
export async function find<T>(path: string): Promise<T | undefined> {
  try {
    return await get<T>(path);
  } catch (error) {
    if (error instanceof NotFound) return undefined;
    throw error;
  }
}

/** Finds the item of a list that has these fields. */
export async function findIn<T extends object>(list: string, fields: Partial<T>): Promise<T | undefined> {
  return (await get<readonly T[]>(list)).find((item) => hasFields(item, fields));
}

function hasFields<T extends object>(item: T, fields: Partial<T>): boolean {
  return (Object.keys(fields) as (keyof T)[]).every((key) => JSON.stringify(item[key]) === JSON.stringify(fields[key]));
}

/**
 * `what` names the object, as in `policy ttl`. `shown` is the object as the form has shown it, and undefined in a form
 * that creates one. @throws Error
 */
export function checkUnchanged(what: string, shown: unknown, present: unknown): void {
  if (JSON.stringify(shown) === JSON.stringify(present)) return;
  if (shown === undefined) throw new Error(`The ${what} already exists. Nothing was changed.`);
  if (present === undefined) throw new Error(`The ${what} has been deleted meanwhile. Nothing was saved.`);
  throw new Error(`The ${what} has been changed meanwhile. Nothing was saved: open the form again.`);
}

/** Before a deletion: refuses an object that has only the name of the one shown. A missing one passes. @throws Error */
export function checkSame<T extends object>(what: string, shown: Partial<T>, present: T | undefined): void {
  if (present !== undefined && !hasFields(present, shown))
    throw new Error(`Somebody has replaced ${what} meanwhile. Nothing was deleted.`);
}

/** The sentence that follows a result if the change has deleted messages, with a leading space. */
export function deletedBy({ headers }: Response): string {
  const deleted = Number(headers.get("deleted-messages"));
  return deleted > 0 ? ` This deleted ${messages(deleted)}.` : "";
}

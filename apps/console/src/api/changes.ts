/**
 * What forms do around a change. A PUT of the API creates or replaces, so a form first reads the object again: one that
 * creates never replaces, and one that edits neither creates nor undoes another user's edit.
 */
import { messages } from "../words.ts";
import { get, NotFound, read, send } from "./api.ts";

/** Undefined if there is no object at the path. */
export function find<T>(path: string): Promise<T | undefined> {
  return get<T>(path).catch(unlessMissing);
}

function unlessMissing(error: unknown): undefined {
  if (!(error instanceof NotFound)) throw error;
}

/**
 * Stores the body at the path unless `check` refuses the object that is there. The gateway repeats the comparison, so
 * a slow connection does not let another user's change slip in between. @throws Error
 */
export async function save<T>(path: string, body: object, check: (present: T | undefined) => void): Promise<Response> {
  const response = await read(path).catch(unlessMissing);
  check((await response?.json()) as T | undefined);
  const condition = response ? { "if-match": response.headers.get("etag") ?? "*" } : { "if-none-match": "*" };
  return await send("PUT", path, body, condition);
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

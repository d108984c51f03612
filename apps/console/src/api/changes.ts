/**
 * What forms do around a change. A PUT of the API creates or replaces, so a form first reads the object again: one that
 * creates never replaces, and one that edits neither creates nor undoes another user's edit.
 */
import { messages } from "../words.ts";
import { Forbidden, get, NotFound, read, send } from "./api.ts";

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
    throw new Error(`Somebody has replaced ${what} meanwhile. Nothing was deleted or changed.`);
}

/** Refuses an object that was deleted and created again since the page has shown it. @throws Error */
export async function checkInstance(what: string, path: string, { instance }: Instance): Promise<void> {
  checkSame(what, { instance }, await find<Instance>(path));
}

export interface Instance {
  readonly instance?: number | undefined;
}

/** Deletes the object at the path if it still has the shown fields. The gateway repeats the comparison. @throws Error */
export async function removeShown(what: string, path: string, shown: object): Promise<Response> {
  const response = await read(path);
  checkSame(what, shown, await response.json());
  return await send("DELETE", path, {}, { "if-match": response.headers.get("etag") ?? "*" });
}

/** Reads a list, which is empty for a user who may not see it. */
export function getVisible<T>(list: string): Promise<readonly T[]> {
  return get<readonly T[]>(list).catch((error: unknown) => {
    if (error instanceof Forbidden) return [];
    throw error;
  });
}

/** The sentences that follow a result if the change has deleted or dead-lettered messages, with a leading space. */
export function deletedBy({ headers }: Response): string {
  const counts = ["deleted", "dead-lettered"].map((verb) => [verb, Number(headers.get(`${verb}-messages`))] as const);
  return counts.map(([verb, total]) => (total > 0 ? ` This ${verb} ${messages(total)}.` : "")).join("");
}

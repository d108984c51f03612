/**
 * Records what the previous release does in each store of the search. Give it an installed checkout of that release:
 *
 *     node --conditions=@amqp/source packages/protocols/test/auth/record-search.ts CHECKOUT COMMIT
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { brotliCompressSync, constants } from "node:zlib";
import { withFormerRights } from "../../src/auth/users/default-user.ts";
import { UserStore } from "../../src/auth/users/store.ts";
import type { User } from "../../src/auth/users/user.ts";
import * as search from "./search.ts";

const [checkout, release] = process.argv.slice(2);
if (checkout === undefined || release === undefined) throw new Error("give the checkout and the commit of a release");
const previous = await import(pathToFileURL(join(checkout, "packages/protocols/src/auth/users/store.ts")).href);

function applyAll(Class: typeof UserStore, store: search.Store): Promise<(readonly User[])[]> {
  return Promise.all(search.STEPS.map(([, step]) => search.applyStep(Class, search.usersIn(store), step)));
}

const indexes = new Map<string, number>();
const results: Record<search.Store, readonly number[]> = {};

async function record(store: search.Store): Promise<(readonly User[])[]> {
  const outcomes = await applyAll(previous.UserStore, store);
  results[store] = outcomes.map((users) => {
    const access = JSON.stringify(search.accessOf(users));
    if (!indexes.has(access)) indexes.set(access, indexes.size);
    return indexes.get(access) ?? 0;
  });
  return outcomes;
}

const stores = [...(await search.explore([search.EMPTY], record)).keys()];
const reached = await search.explore(stores, (store) => applyAll(UserStore, store));
for (const store of reached.keys()) {
  const asBefore = search.toStore(search.usersIn(store).map(withFormerRights));
  if (results[asBefore] === undefined) await record(asBefore);
}
const accesses = [...indexes.keys()].map((access) => JSON.parse(access));
const recording: search.Recording = { release, stores, accesses, results };
const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
writeFileSync(search.RECORDING, brotliCompressSync(JSON.stringify(recording), { params }));
console.log(`${release} can leave ${stores.length} stores, and this version reaches ${reached.size} from them`);

// Records the writes of each operation, and runs it again for each of them: its answer is lost, it arrives after a
// later change, or its gateway dies right after it. Then the next change must work, and the next client must get every
// message and session. The seed chooses the cases. AMQP_OPERATIONS is a pattern of the operations to run whole, on
// AMQP_OPERATIONS_SERVERS servers.
import { globSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { SEED } from "../../harness/long-run.ts";
import { releaseAll } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { Clients, SureFailure, Violation } from "./clients.ts";
import { OPERATIONS, type Operation } from "./operations.ts";
import { FAULTS, type Fault, type Request, Site } from "./site.ts";

const { AMQP_OPERATIONS: pattern, AMQP_OPERATIONS_SERVERS: servers = "1" } = process.env;
const rows = Object.entries(OPERATIONS).filter(([name]) => new RegExp(pattern ?? "").test(name));
/** Every nth of all cases runs. */
const STRIDE = pattern === undefined ? 11 : 1;
/** Work that follows an answer has begun by then. */
const AFTERMATH_MS = 200;
/** For locks that the next client has to wait for. It outlasts the timeout of a request. */
const SHORT_LOCK = "PT10S";
const HUNG = new Error("nothing");

let site: Site;
let [runs, cases] = [0, SEED];
const kinds = new Set<string>();

beforeAll(async () => {
  site = await Site.start(Number(servers));
});
afterAll(async () => {
  await site.nats.close();
  await releaseAll();
});

/** A gateway that has just lost its peer may fail a request. */
async function patiently<T>(work: () => Promise<T>): Promise<T> {
  for (const end = performance.now() + PATIENCE / 2; ; await sleep(250)) {
    try {
      return await work();
    } catch (error) {
      if (error instanceof Violation || performance.now() > end) throw error;
    }
  }
}

/** Resolves to the operation's writes, and to the law that was broken. */
async function run(operation: Operation, armed?: Request & { readonly fault: Fault }) {
  const name = `run${++runs}`;
  const [first, second] = [new Clients(site, 0, name), new Clients(site, 1, name)];
  for (const clients of armed === undefined ? [] : [first, second]) {
    clients.messageLock = SHORT_LOCK;
    if (armed?.fault === "dies") clients.sessionLock = SHORT_LOCK;
  }
  const read = () => patiently(() => operation.read(second));
  await operation.create?.(first);
  const before = await read();
  await sleep(AFTERMATH_MS);
  site.watch(armed);
  const ended = operation.run(first).then(
    () => undefined,
    (cause: Error) => cause,
  );
  const error = await Promise.race([ended, sleep(PATIENCE, HUNG, { ref: false })]);
  await sleep(AFTERMATH_MS);
  const requests = [...site.seen];
  await site.recover();
  if (armed === undefined && error !== undefined) throw error;
  const told = error === undefined ? "success" : error.message;
  const allowed =
    error === undefined
      ? [operation.done]
      : error instanceof SureFailure
        ? [before]
        : [before, operation.done, operation.between];
  const afterCrash = armed?.fault === "dies" ? operation.afterCrash : undefined;
  if (afterCrash !== undefined && !(error instanceof SureFailure)) allowed.push(afterCrash.repeated);
  let found = await read();
  // The deliveries of a dead gateway return after its lease.
  for (
    const end = performance.now() + 15_000;
    !allowed.includes(found) && performance.now() < end;
    found = await read()
  )
    await sleep(500);
  let broken = allowed.includes(found) && error !== HUNG ? undefined : `told "${told}", and found "${found}"`;
  if (error instanceof Violation) broken ??= told;
  if (/^\s+at /m.test(told)) broken ??= `told a stack trace: ${told}`;
  if (error !== undefined && operation.isRepeated) {
    await patiently(() => operation.run(second));
    found = await read();
    if (found !== operation.done) broken ??= `told "${told}", and found "${found}" after a repetition`;
  }
  if (armed === undefined) return { requests, broken };
  // A late request may hold up the changes of its own gateway.
  await patiently(() => operation.later(armed.fault === "late" ? second : first));
  site.release();
  await sleep(3 * AFTERMATH_MS);
  found = await read();
  if (!(afterCrash ?? operation).kept.test(found))
    broken ??= `told "${told}", and found "${found}" after a later change`;
  await patiently(async () => await operation.consume?.(second)).catch(({ message }: Error) => {
    broken ??= `told "${told}", and the next client: ${message}`;
  });
  return { requests, broken };
}

it.for(rows)("%s keeps the laws", async ([, operation]) => {
  const { requests, broken } = await run(operation);
  expect(broken).toBeUndefined();
  expect(requests).not.toEqual([]);
  const violations: string[] = [];
  for (const request of requests) {
    kinds.add(request.kind);
    for (const fault of FAULTS) {
      if (++cases % STRIDE !== 0) continue;
      const result = await run(operation, { ...request, fault });
      if (result.broken !== undefined) violations.push(`${request.kind} ${request.nth}, ${fault}: ${result.broken}`);
    }
  }
  expect(violations, violations.join("; ")).toEqual([]);
});

it.runIf(pattern === undefined)("some operation causes each kind of write", () => {
  const source = fileURLToPath(new URL("../../../packages/jetstream/src/", import.meta.url));
  const code = globSync("**/*.ts", { cwd: source }).map((path) => readFileSync(source + path, "utf8"));
  const verbs = code.join().match(/STREAM\.(CREATE|UPDATE|DELETE|PURGE|MSG\.DELETE)(?=\.\$)/g) ?? [];
  expect(verbs.length).toBeGreaterThan(4);
  expect([...new Set([...verbs, ...site.kinds])].filter((kind) => !kinds.has(kind))).toEqual([]);
});

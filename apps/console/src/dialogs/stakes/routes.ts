/**
 * What follows when bindings end, whichever action ends them. An auto-delete exchange ends with its last binding, and so
 * do the bindings that lead to it. Messages that reach any exchange further up may then find no queue.
 */
import { type Binding, type Delayed, type Exchange, get, type Outlet, type Page, pathOf } from "../../api/api.ts";
import { getVisible } from "../../api/changes.ts";
import { plural } from "../../words.ts";
import type { Line } from "../at-stake.ts";
import { type DeclaredQueue, naming, queuesIn, settingOf, shovelsWith } from "./shared.ts";

/** The bindings of more queues than this are read faster as one list. */
const MAX_SINGLY_READ_QUEUES = 10;

/** A user may delete an object whose delayed messages it may not read. */
export function delayedFor(path: string): Promise<Pick<Delayed, "messages" | "complete">> {
  return get<Delayed>(`${path}/delayed`).catch(() => ({ messages: 0, complete: false }));
}

export function bindingsTo(vhost: string, exchange: string): Promise<readonly Binding[]> {
  return get(`${pathOf("exchanges", vhost, exchange)}/bindings/destination`);
}

export async function countBindingsFrom(vhost: string, exchange: string): Promise<number> {
  const path = `${pathOf("exchanges", vhost, exchange)}/bindings/source?page=1&page_size=1`;
  return (await get<Page<Binding>>(path)).total_count;
}

/** For an action that deletes these queues. */
export async function afterQueues(queues: readonly Pick<DeclaredQueue, "vhost" | "name">[]): Promise<readonly Line[]> {
  const lines = [...new Set(queues.map(({ vhost }) => vhost))].map(async (vhost) => {
    const names = queues.filter((queue) => queue.vhost === vhost).map(({ name }) => name);
    const paths =
      names.length > MAX_SINGLY_READ_QUEUES
        ? [pathOf("bindings", vhost)]
        : names.map((name) => pathOf("queues", vhost, name, "bindings"));
    const [found, ending] = [await Promise.all(paths.map((path) => get<readonly Binding[]>(path))), new Set(names)];
    const lost = found.flat().filter((each) => each.destination_type === "queue" && ending.has(each.destination));
    return await afterBindings(vhost, lost, { queues: ending });
  });
  return (await Promise.all(lines)).flat();
}

/** The objects that the action itself deletes. */
interface Deleted {
  readonly queues?: ReadonlySet<string>;
  readonly exchange?: string;
}

/** For an action that ends these bindings. */
export async function afterBindings(vhost: string, lost: readonly Binding[], deleted: Deleted = {}): Promise<Line[]> {
  const [exchanges, declared, outlets] = await Promise.all([
    get<readonly Exchange[]>(`${pathOf("exchanges", vhost)}?columns=name,type,auto_delete,alternate_exchange`),
    queuesIn(vhost),
    getVisible<Outlet>(pathOf("outlets", vhost)),
  ]);
  const queues = declared.filter(({ name }) => deleted.queues?.has(name) !== true);
  const deadLettering = (exchange: string): readonly DeclaredQueue[] =>
    queues.filter((each) => settingOf(each, "dead-letter-exchange") === exchange);
  const dependents = async (name: string): Promise<Line[]> => [
    naming(`These queues dead-letter into ${name}, and would lose their dead letters`, deadLettering(name)),
    naming(
      `${name} is the alternate exchange of`,
      exchanges.filter((each) => each.alternate_exchange === name),
    ),
    naming(
      `These outlets of ${name} would get no more messages`,
      outlets.filter(({ exchange }) => exchange === name),
    ),
    naming(`These shovels use ${name}`, await shovelsWith((end) => end.vhost === vhost && end.exchange === name)),
  ];
  const ended = await findEnded(vhost, exchanges, lost, deleted.exchange);
  const stranded = async ({ name, type }: Exchange): Promise<Line[]> => [
    type === "x-delayed-message" && name !== deleted.exchange && (await describeDelayed(vhost, name)),
    !ended.has(name) &&
      naming(
        `These queues dead-letter into ${name}, and may lose the dead letters that match no binding`,
        deadLettering(name),
      ),
  ];
  const upstream = await findUpstream(vhost, exchanges, [...lost.map(({ source }) => source), ...ended]);
  return [
    naming(
      "These auto-delete exchanges would be deleted with their last binding",
      [...ended].filter((name) => name !== deleted.exchange).map((name) => ({ name })),
    ),
    ...(await Promise.all([...[...ended].map(dependents), ...upstream.map(stranded)])).flat(),
  ];
}

/** The deleted exchange, if there is one, and the auto-delete exchanges that are left without a binding. */
async function findEnded(
  vhost: string,
  exchanges: readonly Exchange[],
  first: readonly Binding[],
  deleted: string | undefined,
): Promise<ReadonlySet<string>> {
  const ended = new Set(deleted === undefined ? [] : [deleted]);
  const lost = [...first];
  for (let next = first; next.length > 0; lost.push(...next)) {
    const sources = new Set(next.map(({ source }) => source));
    const candidates = exchanges.filter((each) => each.auto_delete && sources.has(each.name) && !ended.has(each.name));
    const incoming = candidates.map(async ({ name }) => {
      if ((await countBindingsFrom(vhost, name)) > lost.filter(({ source }) => source === name).length) return [];
      ended.add(name);
      return await bindingsTo(vhost, name);
    });
    next = (await Promise.all(incoming)).flat();
  }
  return ended;
}

/** The named exchanges, and all that lead to one of them through bindings or as its alternate exchange. */
async function findUpstream(
  vhost: string,
  exchanges: readonly Exchange[],
  first: readonly string[],
): Promise<Exchange[]> {
  const found = new Set<string>();
  for (let next = first; next.length > 0;) {
    const names = new Set(next.filter((name) => name !== "" && !found.has(name)));
    for (const name of names) found.add(name);
    const incoming = await Promise.all([...names].map((name) => bindingsTo(vhost, name)));
    const diverting = exchanges.filter(({ alternate_exchange: alternate = "" }) => names.has(alternate));
    next = [...incoming.flat().map(({ source }) => source), ...diverting.map(({ name }) => name)];
  }
  return exchanges.filter(({ name }) => found.has(name));
}

async function describeDelayed(vhost: string, name: string): Promise<Line> {
  const { messages, complete } = await delayedFor(pathOf("exchanges", vhost, name));
  const held = `${complete ? "" : "at least "}${plural(messages, "delayed message")}`;
  return (
    (messages > 0 || !complete) &&
    `The exchange ${name} holds ${held}. Those that reach no queue when they are due will be dropped.`
  );
}

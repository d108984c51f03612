/**
 * The helpers that the reports of the management API share. They have RabbitMQ's field names. Without a named virtual
 * host, a report covers all that the user may use.
 */

import type { Management } from "@amqp/protocols";
import { notFound } from "../answer.ts";
import type { Session } from "../sessions.ts";

export type Item = Record<string, unknown>;

export type Listed<T> = Promise<readonly (Item & T)[]>;

/** Paths name the default exchange `amq.default`. */
export const exchangeNamed = (name: string): string => (name === "amq.default" ? "" : name);

/**
 * The virtual hosts that are meant, opened. One whose stream is unavailable must not hide the others: `listVhosts`
 * shows it.
 */
export async function opened(session: Session, vhost: string | undefined): Promise<(readonly [string, Management])[]> {
  const names = vhost === undefined ? await session.virtualHosts() : [vhost];
  const results = await Promise.allSettled(names.map(async (name) => [name, await session.manage(name)] as const));
  const open = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  if (open.length === 0 && results[0]?.status === "rejected") throw results[0].reason;
  return open;
}

export async function ofEach<T>(
  session: Session,
  vhost: string | undefined,
  list: (management: Management, vhost: string) => Promise<readonly T[]> | readonly T[],
): Promise<readonly T[]> {
  const all = await opened(session, vhost);
  const lists = all.map(async ([name, management]) =>
    vhost === undefined
      ? await unlessDeleted(session, name, () => list(management, name))
      : await list(management, name),
  );
  return (await Promise.all(lists)).flat();
}

/**
 * One virtual host's part of a list. It is empty if the read fails because the virtual host was deleted during the
 * request.
 */
export async function unlessDeleted<T>(
  session: Session,
  vhost: string,
  read: () => Promise<readonly T[]> | readonly T[],
): Promise<readonly T[]> {
  try {
    return await read();
  } catch (error) {
    if ((await session.virtualHosts()).includes(vhost)) throw error;
    return [];
  }
}

/** An unknown count is NaN, and so is every total that includes it. JSON has `null` for both. */
export const ALLOW_UNCOUNTED = { allowUncounted: true } as const;

/** RabbitMQ shows a void value as this word. */
export function shownArguments(args: Readonly<Item>): Item {
  return Object.fromEntries(Object.entries(args).map(([name, value]) => [name, value ?? "undefined"]));
}

/** RabbitMQ's clients compare the reason with its own. */
export function missing({ settings }: Management, kind: string, name: string, vhost: string): Error {
  return notFound(settings === undefined ? `there is no ${kind} ${JSON.stringify(name)} in ${vhost}` : undefined);
}

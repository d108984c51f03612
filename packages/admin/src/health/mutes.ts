/** Mutes one kind of warning for one object or a pattern of names, for the management API and the command. */
import type { Inspector, Mute } from "@amqp/core/ports";
import { type Management, Matcher } from "@amqp/protocols";
import type { ServiceBusExplorer } from "@amqp/servicebus";
import { MUTABLE_KINDS } from "./mutable.ts";
import { isCritical } from "./troubles.ts";

const MAX_NAME_LENGTH = 400;

/** The end of a type whose name is a regular expression, as in `queue-pattern`. */
const PATTERN = "-pattern";

export type MuteTarget = Readonly<Record<"kind" | "type" | "name", string>>;
type Entities = Pick<ServiceBusExplorer, "createdAt"> | undefined;

export class MuteError extends Error {
  readonly reason: "invalid" | "missing";

  constructor(reason: MuteError["reason"], message: string) {
    super(message);
    this.reason = reason;
  }
}

/** Identifies a mute within its virtual host. The names of Service Bus entities ignore case. */
export function muteKey({ kind, type, name, isPattern }: MuteTarget & Pick<Mute, "isPattern">): string {
  if (isPattern) return `${kind} ${type}${PATTERN} ${name}`;
  return `${kind} ${type} ${type === "entity" ? name.toLowerCase() : name}`;
}

/** Returns the type of the objects that a mute's type stands for. */
export function objectTypeOf(type: string): string {
  return type.endsWith(PATTERN) ? type.slice(0, -PATTERN.length) : type;
}

async function idOf(
  { type, name, isPattern }: Pick<Mute, "type" | "name" | "isPattern">,
  inspector: Inspector,
  entities: Entities,
): Promise<number | undefined> {
  if (isPattern || type === "client" || (type === "exchange" && name === "amq.default")) return 0;
  return type === "entity" ? await entities?.createdAt?.(name) : inspector.idOf(type, name);
}

/** Sorts the stored mutes by whether their object still exists. Without `entities`, those of entities count as live. */
export async function readMutes(inspector: Inspector, entities: Entities): Promise<Record<"live" | "stale", Mute[]>> {
  const found: Record<"live" | "stale", Mute[]> = { live: [], stale: [] };
  for (const mute of inspector.mutes()) {
    const isLive =
      (mute.type === "entity" && entities === undefined) || (await idOf(mute, inspector, entities)) === mute.id;
    found[isLive ? "live" : "stale"].push(mute);
  }
  return found;
}

/** A mute with the field names of the management API. */
export function muteToJson(
  { kind, type, name, isPattern, afterMs }: Mute,
  vhost: string,
): Pick<Mute, "kind" | "name"> & {
  readonly type: Mute["type"] | `${Mute["type"]}-pattern`;
  readonly vhost: string;
  readonly after: number | null;
} {
  return {
    vhost,
    type: isPattern ? `${type}${PATTERN}` : type,
    name,
    kind,
    after: afterMs === undefined ? null : afterMs / 1000,
  };
}

/** Mutes the warning, or gives it a period of `after` seconds. @throws MuteError */
export async function setMute(
  management: Management,
  entities: Entities,
  target: MuteTarget & { readonly after?: number | null | undefined },
): Promise<void> {
  const { kind, name, after } = target;
  const type = checkTarget({ ...target, type: objectTypeOf(target.type) });
  const pattern = type === target.type ? {} : ({ isPattern: true } as const);
  if (type !== target.type && Matcher.of(name) === undefined)
    throw new MuteError("invalid", `${JSON.stringify(name)} is not a regular expression`);
  await management.sync();
  const id = await idOf({ type, name, ...pattern }, management.inspector, entities);
  if (id === undefined) throw new MuteError("missing", `there is no ${type} ${JSON.stringify(name)}`);
  const known = management.inspector.mutes().find((each) => muteKey(each) === muteKey(target));
  await change(management, "set", {
    kind,
    type,
    name: known?.name ?? name,
    ...pattern,
    id,
    afterMs: after ? 1000 * after : undefined,
  });
}

/** Removes the mute. @throws MuteError */
export async function clearMute(management: Management, target: MuteTarget): Promise<void> {
  await management.sync();
  const stored = management.inspector.mutes().filter((each) => muteKey(each) === muteKey(target));
  if (stored.length === 0)
    throw new MuteError("missing", `${target.kind} is not muted for the ${target.type} ${JSON.stringify(target.name)}`);
  for (const mute of stored) await change(management, "clear", mute);
}

function checkTarget({ kind, type, name }: MuteTarget): Mute["type"] {
  if (isCritical(kind)) throw new MuteError("invalid", `${kind} is critical, and cannot be muted`);
  if (!Object.hasOwn(MUTABLE_KINDS, type))
    throw new MuteError(
      "invalid",
      `the type must be one of ${Object.keys(MUTABLE_KINDS).join(", ")}, optionally with ${PATTERN}`,
    );
  const kinds = MUTABLE_KINDS[type as Mute["type"]];
  if (!kinds.includes(kind))
    throw new MuteError("invalid", `the warning for this ${type} must be one of ${kinds.join(", ")}`);
  if (name === "" || name.length > MAX_NAME_LENGTH)
    throw new MuteError("invalid", `the name must have 1 to ${MAX_NAME_LENGTH} characters`);
  return type as Mute["type"];
}

async function change(management: Management, action: "set" | "clear", mute: Mute): Promise<void> {
  const refusal = await management.changeMute(action, mute);
  if (refusal !== undefined) throw new MuteError("invalid", refusal.text);
}

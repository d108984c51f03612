/** Notices that an object on which a dialog depends was deleted and created again while the dialog was open. */
import { pathOf } from "../api/api.ts";
import { checkSame, find } from "../api/changes.ts";
import type { Form } from "./fields.tsx";

export interface Owner {
  /** Such as `queue`. */
  readonly kind: string;
  /** The API's path of the object, or of a list that has it. */
  readonly path: string;
  readonly name: string | ((form: Form) => string);
}

/** A user has no instance, but the salt of its password tells it from an earlier one of that name. */
interface Identity {
  readonly name: string;
  readonly instance?: number | undefined;
  readonly password_hash?: string | undefined;
}

export const userNamed = (name: Owner["name"]): Owner => ({ kind: "user", path: "users", name });
export const vhostNamed = (name: Owner["name"]): Owner => ({ kind: "virtual host", path: "vhosts", name });
export const entityNamed = (name: string, kind: string = "entity"): Owner => ({
  kind,
  path: pathOf("servicebus", name),
  name,
});

export function declaredAs(kind: string, vhost: string, name: string): Owner {
  return { kind, path: pathOf(`${kind}s`, vhost, name), name };
}

/** The user and the virtual host of a form that has fields for both. */
export const CHOSEN_OWNERS: readonly Owner[] = [
  userNamed((form) => form.text("user")),
  vhostNamed((form) => form.text("vhost")),
];

async function read({ path }: Owner): Promise<readonly Identity[]> {
  const found = await find<Identity | readonly Identity[]>(`${path}?columns=name,instance,password_hash`);
  // The report of an entity has all its fields, and some of them change by themselves.
  return [found ?? []].flat().map(({ name, instance, password_hash }) => ({ name, instance, password_hash }));
}

/** Reads the object now. The returned function rejects if another one has taken its name since. */
export function watchOwner(owner: Owner): (form: Form) => Promise<void> {
  // A user may act on an object that it may not read.
  const shown = read(owner).catch(() => []);
  return async (form) => {
    const name = typeof owner.name === "string" ? owner.name : owner.name(form);
    const isNamed = (each: Identity): boolean => each.name === name;
    const before = (await shown).find(isNamed);
    const what = `the ${owner.kind} ${name}${owner.kind === "user" ? " or its password" : ""}`;
    if (before !== undefined) checkSame(what, before, (await read(owner)).find(isNamed));
  };
}

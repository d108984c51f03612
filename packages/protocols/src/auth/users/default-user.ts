/** The record of RabbitMQ's default user, which follows the settings only until it is edited. */
import { isDeepStrictEqual } from "node:util";
import { permissionIn, type User } from "./user.ts";

const ALL_PARTS = ["password", "rights"] as const;

export function isDefaultUser({ isDefault, followsSettings }: User): boolean {
  return isDefault === true || followsSettings !== undefined;
}

/** Whether this is a default user whose password nobody has changed. */
export function hasInitialPassword(user: User): boolean {
  return followedParts(user).includes("password");
}

function followedParts({ isDefault, followsSettings }: User): NonNullable<User["followsSettings"]> {
  return followsSettings ?? (isDefault ? ALL_PARTS : []);
}

/** Applies the default user of the settings to the stored user of that name. */
export function withDefaultSettings(stored: User, wanted: User): User {
  // Earlier releases stored the default user as a configured one.
  const { isConfigured, isDefault: _, addedTags = [], ...user } = stored;
  // A login that nobody chose must not replace a password.
  if (wanted.isDefault) return isConfigured ? { ...user, isDefault: true } : stored;
  const parts = isConfigured ? ALL_PARTS : followedParts(stored);
  if (parts.length === 0) return stored;
  const rights = { tags: [...new Set([...wanted.tags, ...addedTags])], permissions: wanted.permissions };
  return {
    ...user,
    ...(parts.includes("password") && { passwordHash: wanted.passwordHash }),
    ...(parts.includes("rights") && rights),
    followsSettings: addedTags.length > 0 ? ["password"] : parts,
  };
}

/** Returns `edited` with the marks of `before` that the edit has left true. */
export function afterEdit(before: User | undefined, edited: User): User {
  const { isDefault: _, followsSettings: __, ...user } = edited;
  if (before === undefined || !isDefaultUser(before)) return user;
  const isKept = {
    password: user.passwordHash === before.passwordHash,
    rights: isDeepStrictEqual([user.tags, user.permissions], [before.tags, before.permissions]),
  };
  const followsSettings = followedParts(before).filter((part) => isKept[part]);
  return { ...user, followsSettings, ...(before.isDefault && isKept.password && { isDefault: true }) };
}

/** Keeps the other virtual hosts of a user of all of them, whom an edit has restricted in one. */
export function withOtherVhosts(before: User | undefined, edited: User, vhosts: readonly string[]): User {
  const { permissions, revokedVhosts: _, ...user } = edited;
  if (before?.permissions !== "all" || permissions === "all" || permissions.length === 0) return edited;
  const names = [...new Set([...vhosts, ...permissions.map(({ vhost }) => vhost)])].sort();
  return {
    ...user,
    permissions: names.flatMap((name) => permissionIn(edited, name) ?? permissionIn(before, name) ?? []),
  };
}

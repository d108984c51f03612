/** Reads the users that may log in only from this machine. */

import { isLoopback } from "@amqp/util";
import type { Gathered } from "../sources/gather.ts";
import { bad, list, read } from "../sources/values.ts";
import type { AuthConfig } from "./auth-config.ts";

/** @throws BadSetting */
export function readLoopbackUsers(given: Gathered, auth: AuthConfig): { readonly loopbackUsers?: readonly string[] } {
  const { loopbackUsers: names } = given;
  if (names === undefined) return {};
  if (names.text === "none") return { loopbackUsers: [] };
  const isExposed = !isLoopback(read(given, "host")) || !isLoopback(read(given, "managementHost"));
  if (auth.kind === "none" && isExposed && read(given, "allowAnonymous"))
    throw bad(names, "restricts access, but clients need no login", { instead: "set AMQP_USER, or remove it" });
  return { loopbackUsers: list(names) };
}

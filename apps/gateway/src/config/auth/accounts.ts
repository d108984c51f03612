/**
 * The file of accounts: the gateway's own login to NATS in each account that it serves, as JSON. An invalid file is
 * reported in one line with a remedy, which never shows a secret.
 *
 *     { "ACME": { "user": "gateway", "password": "…" }, "OTHER": { "creds": "/etc/amqp/other.creds" } }
 */

import { isObject, type NamedFile, readEntries, toFile } from "@amqp/admin/util";
import { BootError } from "@amqp/util";
import type { Login } from "../storage/nats-config.ts";

const REMEDY = 'write { "<account>": { "user": …, "password": … } }, or creds, nkey or token in their place';

/** The login of each account, by the account's name or public key. @throws BootError */
export async function readAccounts(file: NamedFile): Promise<ReadonlyMap<string, Login>> {
  const entries = await readEntries(file, "names no account", REMEDY);
  return new Map(entries.map(([account, entry, location]) => [account, toLogin(location, account, entry)]));
}

function toLogin(location: string, account: string, entry: unknown): Login {
  if (isObject(entry)) {
    const { user, password, creds, nkey, token } = entry;
    const keys = Object.keys(entry).sort().join();
    const from = `the login of ${account}`;
    if (keys === "password,user" && isText(user) && isText(password)) return { kind: "user", user, password };
    if (keys === "creds" && isText(creds)) return { kind: "creds", file: toFile({ text: creds, from }) };
    if (keys === "nkey" && isText(nkey)) return { kind: "nkey", seed: nkey, from };
    if (keys === "token" && isText(token)) return { kind: "token", token };
  }
  throw new BootError(`${location}no login for ${account}`, REMEDY);
}

function isText(value: unknown): value is string {
  return typeof value === "string" && value !== "";
}

// Sequences of starts, mounts, edits and imports on the same data, and the remote logins after each of their steps.
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, sep } from "node:path";
import { connect } from "amqplib";
import { Http } from "../../harness/gateways/http.ts";
import { rightsOf } from "./observe.ts";

/** The values of RABBITMQ_DEFAULT_USER and RABBITMQ_DEFAULT_PASS. A dash leaves the variable unset. */
const USERS = ["-:-", "app:one", "app:two", "app:-", "app:", "app:guest", "guest:guest", "-:one", "ada:two"] as const;

const RIGHTS = {
  unset: [],
  "no configure": [
    "default_permissions.configure = ^$",
    "default_permissions.write = .*",
    "default_permissions.read = .*",
  ],
  monitoring: ["default_user_tags.monitoring = true", "default_user_tags.administrator = false"],
} as const;

/** The place of the mounted settings in /etc/rabbitmq, and whether the mount hides the image's own file. */
const MOUNTS = {
  "rabbitmq.conf": { file: "rabbitmq.conf", hidesDefaults: false },
  "a file in conf.d": { file: "conf.d/20-own.conf", hidesDefaults: false },
  "the folder": { file: "rabbitmq.conf", hidesDefaults: true },
  "conf.d": { file: "conf.d/20-own.conf", hidesDefaults: true },
  "10-defaults.conf": { file: "conf.d/10-defaults.conf", hidesDefaults: true },
  RABBITMQ_CONFIG_FILES: { file: "elsewhere/own.conf", hidesDefaults: false },
} as const;

export interface Start {
  readonly user: (typeof USERS)[number];
  readonly rights: keyof typeof RIGHTS;
  readonly mount: keyof typeof MOUNTS;
  /** The user that `load_definitions` imports. */
  readonly loads?: string;
}

export interface Edit {
  readonly edit: (typeof EDITS)[number];
  readonly name: string;
}

export type Step = Start | Edit;

const EDITS = ["untag", "clear /", "restrict /", "grant shop", "change password", "delete", "add", "import"] as const;
const NAMES = ["guest", "app", "ada"];
const PASSWORDS = ["guest", "one", "two", "edited", "imported"];
export const VHOSTS: readonly string[] = ["/", "shop"];

/** For each login that another machine can use: its tags, and rights such as `write shop`. */
export type Access = Readonly<Record<string, readonly string[]>>;

export interface Server {
  /** The `host:port` through which an AMQP client arrives from another machine. */
  readonly remote: string;
  /** The same for HTTP, and the headers that it needs. */
  readonly managementUrl: string;
  readonly headers?: Record<string, string>;
  /** Makes the edit as the operator. It has no effect on a user that does not exist. */
  apply(edit: Edit): Promise<void>;
  addVhost(name: string): Promise<void>;
  stop(): Promise<void>;
}

const plain = (user: Start["user"], more: Partial<Start> = {}): Start => ({
  user,
  rights: "unset",
  mount: "rabbitmq.conf",
  ...more,
});

/** The first histories begin with these steps, which once opened a door. */
const OPENINGS: readonly (readonly Step[])[] = [
  [plain("app:one"), plain("app:")],
  [plain("app:one"), plain("guest:guest")],
  [plain("app:one"), plain("-:one")],
  [plain("-:-", { mount: "the folder" }), { edit: "add", name: "ada" }],
  [plain("-:-"), plain("-:-", { mount: "10-defaults.conf" })],
  [plain("-:-"), { edit: "untag", name: "guest" }, { edit: "clear /", name: "guest" }],
  [plain("app:one"), { edit: "restrict /", name: "app" }],
  [plain("app:one", { rights: "monitoring" }), plain("app:one")],
  [plain("app:one"), { edit: "import", name: "guest" }, plain("-:-")],
];

/** `random` returns numbers from 0 to less than 1. */
export function drawHistories(count: number, random: () => number): readonly (readonly Step[])[] {
  const pick = <T>(values: readonly T[]): T => values[Math.floor(random() * values.length)] as T;
  const start = (): Start => ({
    user: pick(USERS),
    rights: pick(["unset", "unset", "unset", "no configure", "monitoring"] as const),
    mount: pick(Object.keys(MOUNTS) as Start["mount"][]),
    ...(random() < 0.15 && { loads: pick(NAMES) }),
  });
  return Array.from({ length: count }, (_, at) => {
    const steps = [...(OPENINGS[at] ?? [start()])];
    const firstName = (steps[0] as Start).user.replace(/:.*/, "").replace("-", "guest");
    while (steps.length < 4)
      steps.push(random() < 0.25 ? start() : { edit: pick(EDITS), name: pick([firstName, firstName, ...NAMES]) });
    return steps.filter(isStart).length > 1 ? steps : [...steps, start()];
  });
}

export function isStart(step: Step): step is Start {
  return "mount" in step;
}

export function definitionsOf(name: string): object {
  return {
    vhosts: [{ name: "/" }],
    users: [{ name, password: "imported", tags: ["management"] }],
    permissions: [{ user: name, vhost: "/", configure: ".*", write: ".*", read: "^$" }],
  };
}

/**
 * Makes `etc` the /etc/rabbitmq of an image whose 10-defaults.conf is `defaults`, and returns the container's
 * variables.
 */
export function mount(start: Start, etc: string, defaults: string): Record<string, string> {
  const { file, hidesDefaults } = MOUNTS[start.mount];
  rmSync(etc, { recursive: true, force: true });
  const write = (name: string, text: string): string => {
    mkdirSync(join(etc, name, ".."), { recursive: true });
    writeFileSync(join(etc, name), text);
    return join(etc, name).replaceAll(sep, "/");
  };
  if (!hidesDefaults) write("conf.d/10-defaults.conf", defaults);
  const lines = ["heartbeat = 30", ...RIGHTS[start.rights]];
  if (start.loads !== undefined)
    lines.push(`load_definitions = ${write("definitions.json", JSON.stringify(definitionsOf(start.loads)))}`);
  write(file, `${lines.join("\n")}\n`);
  const [user = "-", password = "-"] = start.user.split(":");
  return {
    ...(user !== "-" && { RABBITMQ_DEFAULT_USER: user }),
    ...(password !== "-" && { RABBITMQ_DEFAULT_PASS: password }),
    ...(start.mount === "RABBITMQ_CONFIG_FILES" && { RABBITMQ_CONFIG_FILES: join(etc, "elsewhere") }),
  };
}

/** Returns the access after each step. `start` must use the same data each time. */
export async function follow(steps: readonly Step[], start: (step: Start) => Promise<Server>): Promise<Access[]> {
  const seen: Access[] = [];
  let server: Server | undefined;
  for (const step of steps) {
    if (isStart(step)) {
      await server?.stop();
      server = await start(step);
      if (seen.length === 0) await server.addVhost("shop");
    } else await server?.apply(step);
    if (server !== undefined) seen.push(await accessTo(server));
  }
  await server?.stop();
  return seen;
}

async function accessTo(server: Server): Promise<Access> {
  const logins = NAMES.flatMap((name) => PASSWORDS.map((password) => `${name}:${password}`));
  const all = await Promise.all(logins.map(async (login) => [login, await accessOf(login, server)] as const));
  return Object.fromEntries(all.filter(([, access]) => access.length > 0));
}

async function accessOf(login: string, { remote, managementUrl, headers }: Server): Promise<readonly string[]> {
  const { body } = await new Http(managementUrl, login).ask("GET", "whoami", undefined, headers);
  const access: string[] = [...(body?.tags ?? [])];
  for (const vhost of VHOSTS) {
    const connection = await connect(`amqp://${login}@${remote}/${encodeURIComponent(vhost)}`, { noDelay: true }).catch(
      (error: unknown) => {
        if (!/403|Expected ConnectionOpenOk/.test(String(error))) throw error;
        return String(error).includes("403") ? ("wrong login" as const) : ("no access" as const);
      },
    );
    if (connection === "wrong login") break;
    if (connection === "no access") continue;
    access.push(...["open", ...(await rightsOf(connection))].map((right) => `${right} ${vhost}`));
    await connection.close();
  }
  return access;
}

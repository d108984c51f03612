// Finds out who can log in to a broker, and with which rights. RabbitMQ and the gateway get the same clients.
import { type ChannelModel, type ConfirmChannel, connect } from "amqplib";
import { Http } from "../../harness/gateways/http.ts";
import { type Case, earlierSettings } from "./cases.ts";

export interface Broker {
  /** The `host:port` through which an AMQP client arrives from the broker's machine. */
  readonly local: string;
  /** The same for a client of another machine. */
  readonly remote: string;
  readonly managementUrl: string;
  stop(): Promise<void>;
}

/** For each accepted login: the places from which it is accepted, its rights in `/`, and its tags. */
export type Admitted = Readonly<Record<string, string>>;

const LOGINS = [
  "guest:guest",
  "guest:imported",
  "guest:changed",
  "admin:admin",
  "admin:earlier",
  "ada:default",
  "ada:imported",
  "ada:added",
];

/** The requests that `guest` sends before the later start. */
const EDITS: Partial<Record<Case["start"], readonly Parameters<Http["ask"]>[]>> = {
  "after replacing the user": [
    ["PUT", "users/ada", { password: "added", tags: "administrator" }],
    ["PUT", "permissions/%2F/ada", { configure: ".*", write: ".*", read: ".*" }],
    ["DELETE", "users/guest"],
  ],
  "after deleting the only user": [["DELETE", "users/guest"]],
  "after changing its password": [["PUT", "users/guest", { password: "changed", tags: "administrator" }]],
};

const USES: Readonly<Record<string, (channel: ConfirmChannel) => Promise<unknown>>> = {
  configure: (channel) => channel.assertExchange("orders", "direct"),
  write: async (channel) => {
    channel.publish("amq.direct", "key", Buffer.alloc(0));
    await channel.waitForConfirms();
  },
  // The right is checked before the queue is looked up.
  read: (channel) => channel.get("absent"),
};

/** Runs the starts of a case. `start` must use the same data each time. */
export async function observe(settings: Case, start: (settings: Case) => Promise<Broker>): Promise<Admitted> {
  const earlier = earlierSettings(settings);
  if (earlier !== undefined) {
    const broker = await start(earlier);
    await editUsers(settings, broker).finally(broker.stop);
  }
  const broker = await start(settings);
  return await tryLogins(broker).finally(broker.stop);
}

async function editUsers({ start }: Case, { managementUrl }: Broker): Promise<void> {
  for (const request of EDITS[start] ?? []) {
    const { status, body } = await new Http(managementUrl).ask(...request);
    if (status >= 300) throw new Error(`${request[0]} ${request[1]} failed: ${JSON.stringify(body)}`);
  }
}

async function tryLogins(broker: Broker): Promise<Admitted> {
  const admitted: Record<string, string> = {};
  for (const login of LOGINS) {
    const [local, remote] = [await logIn(login, broker.local), await logIn(login, broker.remote)];
    const { body } = await new Http(broker.managementUrl, login).ask("GET", "whoami");
    const places = [local && "local", remote && "remote"].filter(Boolean);
    const parts = [places, local ? await rightsOf(local) : [], body?.tags ?? []];
    if (parts.flat().length > 0) admitted[login] = parts.map((part) => part.join(" ")).join("; ");
    await Promise.all([local?.close(), remote?.close()]);
  }
  return admitted;
}

async function logIn(login: string, address: string): Promise<ChannelModel | undefined> {
  try {
    return await connect(`amqp://${login}@${address}`, { noDelay: true });
  } catch (error) {
    if (String(error).includes("403")) return undefined;
    throw error;
  }
}

export async function rightsOf(connection: ChannelModel): Promise<readonly string[]> {
  const rights: string[] = [];
  for (const [right, use] of Object.entries(USES)) {
    const channel = await connection.createConfirmChannel();
    const codes: unknown[] = [];
    channel.on("error", (error: Error & { code?: number }) => codes.push(error.code));
    await use(channel).catch(() => undefined);
    if (!codes.includes(403)) rights.push(right);
  }
  return rights;
}

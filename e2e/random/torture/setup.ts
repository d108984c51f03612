// The setup of a torture run, drawn from its seed. To add a feature, add a dimension here and read it where the feature
// is used. Each dimension has its own random stream, so a new one does not change the other values of any seed.

import { DAMAGES } from "../../harness/faults/storage-faults.ts";
import { randomOf } from "../../harness/random.ts";

/** The possible values by dimension. A value that is listed twice is drawn twice as often. */
export type Dimensions = Readonly<Record<string, readonly (string | number | boolean)[]>>;
export type Drawn<D extends Dimensions> = { readonly [Name in keyof D]: D[Name][number] };

const FILE_STATES = ["intact", "intact", ...DAMAGES] as const;

const STORAGE_DIMENSIONS = {
  /** `synced-power-cut` runs nats-server with `sync_interval: always`. */
  storage: ["none", "none", "files", "files", "power-cut", "synced-power-cut"],
  stream: FILE_STATES,
  consumers: FILE_STATES,
  bucket: FILE_STATES,
  /** Whether the storage fault kills only nats-server or the gateways too. */
  outage: ["nats", "machine"],
  /** What happens to one of three servers. `restart` stops them in order, in lame duck mode. */
  serverFault: ["kill", "partition", "restart"],
  /** Servers of a cluster beyond the three that hold the copies of a stream. */
  spareServers: [0, 0, 1, 2],
  /** The tenant or Service Bus namespace has a stream of its own. */
  ownStream: [true, false],
} as const;

/**
 * Queues whose backlog waits until the end. JetStream lists consumers in pages of 256, and their names in pages of
 * 1,024.
 */
const PARKED_QUEUES = [0, 0, 230, 300, 500, 1_000, 1_100] as const;

export const DIMENSIONS = {
  namespace: ["root", "restricted-user", "virtual-host", "jwt-tenant", "nats-account"],
  parkedQueues: PARKED_QUEUES,
  /** Clients that declare and delete reply queues. */
  replyClients: [0, 3, 3],
  routingKeys: ["fixed", "ids"],
  /** Of publishers and consumers. Topology changes always use AMQP 0-9-1. */
  protocol: ["both", "both", "0-9-1", "1.0"],
  /** `mixed` adds consumers without acknowledgement (0-9-1) and with settled transfers (1.0). */
  settle: ["acknowledged", "mixed", "mixed"],
  /** A lagging native reader delays the trim, which can hide its faults. */
  nativeReader: [true, false],
  /** Logins are on, and users are stored and deleted. */
  storedUsers: [true, true, false],
  /** `rabbitmq` adds routed bindings and message priorities. */
  profile: ["hip", "rabbitmq"],
  /** Has an effect only with the profile. */
  quorumQueues: ["replicated", "checkpoints"],
  /** `small` bodies have up to 1 kB, and one in a hundred has 200 kB. `mixed` ones have 16 B to 256 KiB. */
  sizes: ["small", "small", "small", "mixed"],
  ...STORAGE_DIMENSIONS,
} as const;

export const SERVICE_BUS_DIMENSIONS = {
  /** Service Bus needs AMQP_AUTH=none and has no virtual hosts. */
  namespace: ["root", "restricted-user"],
  parkedQueues: PARKED_QUEUES,
  /** `mixed` adds receive-and-delete with short waits. */
  settle: ["peek-lock", "mixed", "mixed"],
  ...STORAGE_DIMENSIONS,
} as const;

export const PROFILE_DIMENSIONS = {
  /** What a `nats` fault does on one server. `power-cut` runs one gateway with two workers on the embedded server. */
  singleServerFault: ["kill", "kill", "power-cut", "full"],
  ...STORAGE_DIMENSIONS,
} as const;

export type Setup = Drawn<typeof DIMENSIONS>;
export type ServiceBusSetup = Drawn<typeof SERVICE_BUS_DIMENSIONS>;
export type StorageSetup = Drawn<typeof STORAGE_DIMENSIONS>;

export interface SetupOptions {
  readonly seed: number;
  /** nats-servers: one, or a cluster of at least three with three copies, which gets no storage faults. */
  readonly servers?: 1 | 3;
  /** Values that replace drawn ones, as `name=value,name=value`. */
  readonly set?: string | undefined;
}

export function drawSetup<D extends Dimensions & typeof STORAGE_DIMENSIONS>(
  dimensions: D,
  { seed, servers = 1, set = "" }: SetupOptions,
): Drawn<D> {
  const given = parseValues(dimensions, set);
  const setup: Record<string, unknown> = {};
  for (const [name, values] of Object.entries<Dimensions[string]>(dimensions)) {
    setup[name] = given.get(name) ?? randomOf(seed, `setup ${name}`).pick(values);
  }
  const force = (name: string, value: string | number | boolean, reason: string): void => {
    if ((given.get(name) ?? value) !== value) throw new Error(`${name}=${given.get(name)} is impossible ${reason}`);
    setup[name] = value;
  };
  const parts = ["stream", "consumers", "bucket"];
  if (servers === 3) force("storage", "none", "on three servers");
  else {
    force("serverFault", "kill", "on one server");
    force("spareServers", 0, "on one server");
  }
  if (setup.storage === "none") force("outage", "nats", "with storage=none");
  if (setup.storage !== "files") for (const part of parts) force(part, "intact", "without storage=files");
  else if (parts.every((part) => setup[part] === "intact")) force("stream", "truncated", "if no other file is damaged");
  if (setup.storage === "files") force("ownStream", false, "with storage=files, which damages the shared stream");
  const mayOwn = "protocol" in dimensions ? ["virtual-host", "jwt-tenant"] : ["root"];
  if (!mayOwn.includes(`${setup.namespace}`)) force("ownStream", false, "in this namespace");
  if ("storedUsers" in dimensions && !["root", "restricted-user", "virtual-host"].includes(`${setup.namespace}`))
    force("storedUsers", false, "in this namespace");
  return setup as Drawn<D>;
}

/** In the syntax of `--set`. */
export function describeSetup(setup: object): string {
  return Object.entries(setup)
    .map(([name, value]) => `${name}=${value}`)
    .join(",");
}

function parseValues(dimensions: Dimensions, text: string): ReadonlyMap<string, unknown> {
  const given = new Map<string, unknown>();
  for (const pair of text.split(",").filter((each) => each !== "")) {
    const [name = "", wanted] = pair.split("=");
    const values = dimensions[name];
    if (values === undefined) throw new Error(`unknown dimension ${name}: use ${Object.keys(dimensions).join(", ")}`);
    const isCount = name === "parkedQueues" && /^\d+$/.test(wanted ?? "");
    const value = isCount ? Number(wanted) : values.find((each) => `${each}` === wanted);
    if (value === undefined) throw new Error(`invalid ${pair}: use ${[...new Set(values)].join(", ")}`);
    given.set(name, value);
  }
  return given;
}

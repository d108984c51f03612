// Two gateways behind taps, and the faults that hit one request of an operation.
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { type Gateway, startGateway } from "../../harness/gateways/gateway.ts";
import { Http, managementUrl } from "../../harness/gateways/http.ts";
import { NatsCluster } from "../../harness/nats/cluster.ts";
import { startNats } from "../../harness/nats/server.ts";
import { NatsTap, type Passing } from "../../harness/nats/tap.ts";
import { entityFile } from "../../harness/servicebus/entity-file.ts";

export const FAULTS = ["unanswered", "late", "dies"] as const;
export type Fault = (typeof FAULTS)[number];

/** One request of an operation: the nth of its kind. */
export interface Request {
  readonly kind: string;
  readonly nth: number;
}

/** Writes that no operation waits for: leases, the trim, and temporary consumers. */
const BACKGROUND = [
  /^\$KV\.amqp\.(o\.[^.]+\.)?(r\.|leader$|purge$|fleet$|manifest$)/,
  /^\$JS\.API\.STREAM\.(PURGE|MSG\.DELETE)\.AMQP$/,
  /^\$JS\.API\.CONSUMER\.\w+\.[^.]+\.(\$|amqp-watch)/,
];

/** Undefined if it changes no state, or is not the last message of its batch. */
export function kindOf({ subject, reply, command }: Passing): string | undefined {
  if (BACKGROUND.some((pattern) => pattern.test(subject))) return undefined;
  if (subject.startsWith("$JS.ACK.")) return command.includes("+WPI") ? undefined : "acknowledgement";
  if (subject.includes(".$pos.")) return reply === "" ? undefined : "checkpoint";
  const [, verb] = /^\$JS\.API\.(\w+\.(?:CREATE|UPDATE|DELETE|PURGE|MSG\.DELETE))\./.exec(subject) ?? [];
  const [, key] = /^\$KV\.amqp\.(?:o\.[^.]+\.)?(\w+)/.exec(subject) ?? [];
  const [, root] = /^(amqp(?:-\w+)?)\./.exec(subject) ?? [];
  return verb ?? (key && `record ${key}`) ?? (reply === "" ? undefined : root && `message ${root}`);
}

export class Site {
  /** Operations run on the first gateway. The second one looks at their effects. */
  readonly gateways: Gateway[] = [];
  readonly taps: NatsTap[] = [];
  /** The writes since {@link watch}. */
  seen: Request[] = [];
  /** Every kind of write that has passed the taps. */
  readonly kinds: Set<string> = new Set();
  readonly nats: NatsConnection;
  readonly #replicas: number;
  readonly #dying: Map<number, Promise<unknown>> = new Map();
  #armed: (Request & { readonly fault: Fault }) | undefined;
  #late: (() => void) | undefined;

  private constructor(replicas: number, nats: NatsConnection) {
    this.nats = nats;
    this.#replicas = replicas;
  }

  static async start(servers: number): Promise<Site> {
    const urls =
      servers === 1
        ? [(await startNats()).url]
        : (await NatsCluster.start({ size: servers, partitionable: true })).urls.split(",");
    const site = new Site(servers, await connect({ servers: urls }));
    for (const slot of [0, 1]) {
      const tap = await NatsTap.start(Number(new URL(urls[slot] ?? urls[0] ?? "").port));
      tap.intercept = (passing, send) => site.#intercept(slot, passing, send);
      site.taps.push(tap);
      await site.#startGateway(slot);
    }
    return site;
  }

  http(gateway: Gateway): Http {
    return new Http(managementUrl(gateway));
  }

  /** The settings of a gateway or command in that slot. */
  env(slot: number): Record<string, string> {
    return {
      NATS_URL: this.taps[slot]?.url ?? "",
      AMQP_PROFILE: "rabbitmq",
      AMQP_USER: "guest:guest",
      AMQP_NATS_TIMEOUT: "6",
      AMQP_STREAM_REPLICAS: `${this.#replicas}`,
      AMQP_SERVICEBUS_CONFIG: entityFile([]),
      AMQP_SERVICEBUS_EMULATOR_KEY: "always",
    };
  }

  /** Records the writes from now on, and applies the fault to one of them. */
  watch(armed?: Request & { readonly fault: Fault }): void {
    this.seen = [];
    this.#armed = armed;
  }

  /** Ends the watch, and replaces a gateway that was killed. Resolves to whether the fault has happened. */
  async recover(): Promise<boolean> {
    const hasHappened = this.#armed === undefined;
    this.#armed = undefined;
    for (const [slot, exited] of this.#dying) {
      await exited;
      this.#dying.delete(slot);
      await this.#startGateway(slot);
    }
    return hasHappened;
  }

  /** Lets the late request arrive. */
  release(): void {
    this.#late?.();
    this.#late = undefined;
  }

  async #startGateway(slot: number): Promise<void> {
    this.gateways[slot] = await startGateway({ env: this.env(slot), args: ["--management-port", "0"] });
  }

  #intercept(slot: number, passing: Passing, send: (command: string) => void): boolean {
    if (this.#dying.has(slot)) return true;
    const kind = kindOf(passing);
    if (kind === undefined) return false;
    this.kinds.add(kind);
    const nth = this.seen.filter((each) => each.kind === kind).length + 1;
    this.seen.push({ kind, nth });
    if (this.#armed?.kind !== kind || this.#armed.nth !== nth) return false;
    const { fault } = this.#armed;
    const { command, reply } = passing;
    this.#armed = undefined;
    if (fault === "late") this.#late = () => send(command);
    else send(reply === "" ? command : command.replace(reply, "_INBOX.nobody"));
    if (fault === "dies") this.#dying.set(slot, (this.gateways[slot] as Gateway).kill("SIGKILL"));
    return true;
  }
}

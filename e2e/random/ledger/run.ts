// Runs steps in a new virtual host, and shows the ledger what each of them has changed.
import { headers, type MsgHdrs } from "@nats-io/transport-node";
import type { ChannelModel, ConfirmChannel, GetMessage } from "amqplib";
import { channelOf, login } from "../../harness/amqplib/logins.ts";
import type { Reply } from "../../harness/gateways/http.ts";
import { until } from "../../harness/patience.ts";
import { tokenFor } from "../../harness/servicebus/entity-file.ts";
import { Ledger } from "./ledger.ts";
import { LOGIN, type Site } from "./site.ts";
import type { Step } from "./steps.ts";
import { sum } from "./sum.ts";
import { ENTITIES, EXCHANGES, KEYS, QUEUES, SHOVELS } from "./topology.ts";
import { isTemporary, type View, Viewer, Violation } from "./view.ts";

export interface Failure {
  readonly law: string;
  /** The steps up to the failure, with the restarts that other seeds have caused. */
  readonly steps: readonly Step[];
}

const RESTART: Step = { action: "restart" };
const SET_UP: readonly Step[] = [
  { action: "PUT vhosts/$V", body: {} },
  ...Object.entries(EXCHANGES).map(([name, body]) => ({ action: `PUT exchanges/$V/${name}`, body: { ...body } })),
  ...QUEUES.map((name, index) => ({
    action: `PUT queues/$V/${name}`,
    body: { arguments: { "x-queue-type": index % 2 === 0 ? "classic" : "quorum" } },
  })),
  { action: "POST bindings/$V/e/later/q/q3", body: {} },
  ...ENTITIES.map((name) => ({ action: `PUT servicebus/${name}`, body: { properties: { LockDuration: "PT5M" } } })),
];
/** Afterwards nobody holds a message, so that each must be listed by its id. */
const LET_GO: readonly Step[] = [
  ...SHOVELS.map((name) => ({ action: `DELETE parameters/shovel/$V/${name}`, isHasty: true as const })),
  { action: "requeue" },
];

let runs = 0;

export async function run(site: Site, steps: readonly Step[]): Promise<Failure | undefined> {
  await using world = new World(site, `v${++runs}`);
  try {
    await site.during(() => world.setUp());
    for (const step of steps) await world.take(step);
    for (const step of LET_GO) await world.take(step);
    await site.during(() => world.checkEnd());
    return undefined;
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    return { law: error.message, steps: world.taken.filter((step) => !LET_GO.includes(step)) };
  }
}

class World {
  readonly taken: Step[] = [];
  readonly #site: Site;
  readonly #vhost: string;
  readonly #viewer: Viewer;
  readonly #ledger = new Ledger();
  readonly #cleanUp = new AsyncDisposableStack();
  #view!: View;
  #restarts = 0;
  #isOutdated = false;
  #ids = 0;
  #client: { connection: ChannelModel; channel: ConfirmChannel; held: GetMessage[] } | undefined;

  constructor(site: Site, vhost: string) {
    this.#site = site;
    this.#vhost = vhost;
    this.#viewer = new Viewer(site, vhost);
  }

  async setUp(): Promise<void> {
    const { nats, manager } = this.#site;
    const vhost = this.#vhost;
    await manager.streams.add({ name: vhost, subjects: [`${vhost}.stored.>`], retention: "workqueue" });
    this.#cleanUp.defer(async () => void (await manager.streams.delete(vhost)));
    this.#cleanUp.defer(() => this.#site.during(async () => void (await this.#deleteAll())));
    for (const subject of [`${vhost}.out`, `${vhost}.out.>`]) {
      const subscription = nats.subscribe(subject, {
        callback: (_, message) => {
          this.#ledger.received(message.string());
          message.respond();
        },
      });
      this.#cleanUp.defer(() => subscription.unsubscribe());
    }
    for (const step of SET_UP) await this.#request({ ...step, mustSucceed: true });
    this.#view = await this.#viewer.settled();
    this.#restarts = this.#site.restarts();
  }

  async take(step: Step): Promise<void> {
    if (step.action === RESTART.action) await this.#site.restart();
    await this.#site.during(async () => {
      if (this.#restarts !== this.#site.restarts()) {
        this.#restarts = this.#site.restarts();
        this.taken.push(RESTART);
        this.#isOutdated = true;
        await this.#check({ method: "restart", path: "", body: undefined });
      }
      if (step.action === RESTART.action) return;
      this.taken.push(step);
      const done = /^[A-Z]/.test(step.action) ? await this.#request(step) : await this.#act(step);
      if (step.isHasty) this.#isOutdated = true;
      else await this.#check(done);
    });
  }

  /** The deletion of everything reports what was there, and leaves no message in the storage. */
  async checkEnd(): Promise<void> {
    // A deleted shovel leaves the lists before its temporary queue ends.
    const { places, delayed, topology } = await until(async () => {
      const view = await this.#viewer.settled();
      return !view.places.keys().some(isTemporary) && view;
    });
    const queues = [...places].filter(([path]) => path.startsWith("queues")).map(([, place]) => place);
    const counts = [
      ...queues.map(({ ready, unacked }) => ready + unacked),
      ...topology.outlets.map((each) => each.messages_ready),
    ];
    const deleted = Number((await this.#deleteAll()).headers.get("deleted-messages"));
    const expected = sum([...counts, delayed]);
    if (deleted !== expected && this.#restarts === this.#site.restarts())
      throw new Violation(`the deletion of the virtual host reports ${deleted} of ${expected} messages`);
    const filters = [`amqp-d.${this.#vhost}.>`, ...ENTITIES.map((name) => `amqp-sb.${this.#fill(name)}.m.>`)];
    for (const filter of filters)
      await until(async () => (await this.#countStored(filter)) === 0).catch(() => {
        throw new Violation(`messages on ${filter} stay in the storage`);
      });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client?.connection.close().catch(() => undefined);
    await this.#cleanUp.disposeAsync();
  }

  async #check(done: { method: string; path: string; body: unknown; reply?: Reply }): Promise<void> {
    const [before, after] = [this.#view, await this.#viewer.settled()];
    this.#ledger.check({ ...done, before, after, isOutdated: this.#isOutdated });
    this.#view = after;
    this.#isOutdated = false;
  }

  async #request({ action, body: template, mustSucceed }: Step) {
    const id = `m${++this.#ids}`;
    const paths = [...(this.#view?.places.keys() ?? [])];
    const own = paths.find((each) => each.includes("gen-shovel"))?.split("/")[2] ?? "q0";
    const client = action.includes("$CLIENT") ? await this.#clientName() : "";
    const [method = "", path = ""] = this.#fill(action).replace("$OWN", own).replace("$CLIENT", client).split(" ");
    const first = this.#view?.places.get(path.replace(/\/\w+$/, ""))?.listed[0]?.sequence ?? 1;
    const json =
      template && this.#fill(JSON.stringify(template)).replaceAll("$NEW", id).replace('"$FIRST"', `${first}`);
    const reply = await this.#site.http().ask(method, path, json);
    if (mustSucceed && reply.status >= 300) throw new Violation(`${action} is refused: ${JSON.stringify(reply.body)}`);
    if (reply.body?.routed === true || reply.body?.result === "stored") this.#ledger.confirmed(id);
    return { method, path, body: json && JSON.parse(json), reply };
  }

  async #act({ action, body }: Step) {
    const [method = "", name = ""] = this.#fill(action).split(" ");
    if (method === "publish") await this.#publish(name, Number(body?.count));
    else if (method === "hold") await this.#hold(name);
    else if (method === "lock") await this.#lock(name);
    else await this.#settle(method === "acknowledge");
    return { method, path: "", body };
  }

  async #publish(name: string, count: number): Promise<void> {
    const { nats, client } = this.#site;
    const messages = Array.from({ length: count }, (_, index) => ({
      id: `m${++this.#ids}`,
      key: `${KEYS[index % 2]}`,
    }));
    if (name === "stored" || name === "live") {
      for (const { id, key } of messages) {
        const subject = `${this.#vhost}.${name}.${key}`;
        if (name === "stored") this.#ledger.confirmed(id, (await client.publish(subject, id, { msgID: id })).seq);
        else {
          this.#ledger.sentAtMostOnce(id);
          nats.publish(subject, id, { headers: headersWithId(id) });
        }
      }
      return await nats.flush();
    }
    const isQueue = QUEUES.includes(name);
    if (!isQueue && !this.#view.topology.exchanges.includes(name)) return;
    const { channel } = await this.#connect();
    const returned = new Set<string>();
    const onReturn = ({ content }: GetMessage) => returned.add(`${content}`);
    channel.on("return", onReturn);
    const confirms = messages.map(async ({ id, key }) => {
      // A subscriber can receive it before its confirm arrives.
      if (name === "far") this.#ledger.sentAtMostOnce(id);
      else this.#ledger.confirmed(id);
      const options = { messageId: id, mandatory: true, headers: { key, ...(name === "later" && { "x-delay": 9e6 }) } };
      const error = await new Promise((resolve) =>
        channel.publish(isQueue ? "" : name, isQueue ? name : key, Buffer.from(id), options, resolve),
      );
      if (error || returned.has(id)) this.#ledger.received(id);
    });
    await Promise.all(confirms);
    channel.off("return", onReturn);
  }

  async #hold(queue: string): Promise<void> {
    if (!this.#view.places.has(`queues/${this.#vhost}/${queue}`)) return;
    const { channel, held } = await this.#connect();
    const message = await channel.get(queue);
    if (message) held.push(message);
  }

  async #settle(acknowledges: boolean): Promise<void> {
    const { channel, held } = await this.#connect();
    for (const message of held.splice(0)) {
      if (acknowledges) this.#ledger.received(`${message.content}`);
      if (acknowledges) channel.ack(message);
      else channel.nack(message);
    }
    await channel.checkExchange("amq.direct");
  }

  async #lock(entity: string): Promise<void> {
    const [port = 0] = this.#site.amqpPorts;
    const request = { method: "POST", headers: { Authorization: tokenFor(port).token } };
    const response = await fetch(`http://127.0.0.1:${port}/${entity}/messages/head?timeout=0`, request);
    const id = await response.text();
    if (response.status === 401) throw new Error(`the key is refused: ${id}`);
    if (response.status === 201) this.#ledger.locked(id, `servicebus/${entity}`);
  }

  async #connect() {
    if (this.#client !== undefined) return this.#client;
    const [user = "", password = ""] = LOGIN.split(":");
    const connection = await login(this.#site.amqpPorts.at(-1) ?? 0, { user, password, vhost: this.#vhost });
    connection.on("close", () => {
      this.#client = undefined;
    });
    this.#client = { connection, channel: await channelOf(connection), held: [] };
    return this.#client;
  }

  async #clientName(): Promise<string> {
    await this.#connect();
    const [connection] = await this.#site.http().get(`vhosts/${this.#vhost}/connections`);
    return encodeURIComponent(connection?.name ?? "none");
  }

  async #deleteAll(): Promise<Reply> {
    for (const name of ENTITIES) await this.#site.http().ask("DELETE", `servicebus/${this.#fill(name)}`);
    return await this.#site.http().ask("DELETE", `vhosts/${this.#vhost}`);
  }

  async #countStored(filter: string): Promise<number> {
    const { streams } = this.#site.manager;
    const stream = await streams.find(filter).catch(() => undefined);
    const { subjects = {} } =
      stream === undefined ? {} : (await streams.info(stream, { subjects_filter: filter })).state;
    return Object.keys(subjects).length;
  }

  #fill(text: string): string {
    const { amqpPorts, closedPort } = this.#site;
    return text
      .replaceAll("$FAR", `amqp://${LOGIN}@127.0.0.1:${amqpPorts[0]}/$V`)
      .replaceAll("$DOWN", `amqp://127.0.0.1:${closedPort}`)
      .replaceAll("$V", this.#vhost);
  }
}

function headersWithId(id: string): MsgHdrs {
  const block = headers();
  block.set("Message-Id", id);
  return block;
}

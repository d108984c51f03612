// Every list is answered while another client deletes what it lists, in Azure's API and in RabbitMQ's.
import { ServiceBusAdministrationClient } from "@azure/service-bus";
import { beforeAll, expect, it } from "vitest";
import type { BootedGateway } from "../harness/gateways/booted.ts";
import { Http, managementUrl } from "../harness/gateways/http.ts";
import { tokenFor } from "../harness/servicebus/entity-file.ts";
import { connectionString, startNamespace } from "../harness/servicebus/namespace.ts";

const range = (length: number): number[] => Array.from({ length }, (_, n) => n);
const STAYING = ["z0", "z1", "z2", "z3"];

let gateway: BootedGateway;
let admin: ServiceBusAdministrationClient;
let http: Http;

beforeAll(async () => {
  const named = STAYING.map((Name) => ({ Name }));
  const topics = STAYING.map((name) => ({ Name: `${name}-topic`, Subscriptions: named }));
  gateway = await startNamespace(named, { env: { AMQP_MANAGEMENT_PORT: "0", AMQP_PROFILE: "rabbitmq" } }, topics);
  admin = new ServiceBusAdministrationClient(connectionString(gateway.port));
  http = new Http(managementUrl(gateway));
});

/** Repeats each read for as long as the deletions run, and resolves to the different results. */
async function readWhile(deleting: Promise<unknown>, reads: readonly (() => Promise<string>)[]): Promise<string[]> {
  let isDone = false;
  const results = new Set<string>();
  const repeat = async (read: () => Promise<string>): Promise<void> => {
    do results.add(await read());
    while (!isDone);
  };
  const deleted = deleting.finally(() => {
    isDone = true;
  });
  await Promise.all([deleted, ...reads.map(repeat)]);
  return [...results];
}

async function inTurn<T>(items: readonly T[], work: (item: T) => Promise<unknown>): Promise<void> {
  for (const item of items) await work(item);
}

it.each([
  ["$Resources/Queues", (name: string) => admin.createQueue(name), (name: string) => admin.deleteQueue(name)],
  ["$Resources/Topics", (name: string) => admin.createTopic(name), (name: string) => admin.deleteTopic(name)],
  [
    "z0-topic/Subscriptions",
    (name: string) => admin.createSubscription("z0-topic", name),
    (name: string) => admin.deleteSubscription("z0-topic", name),
  ],
])("a page of %s stays full, and links to the next one", async (path, create, remove) => {
  const names = range(15).map((n) => `a${10 + n}`);
  await inTurn<string>(names, create);
  const page = async (): Promise<string> => {
    const headers = { authorization: tokenFor(gateway.port).token };
    const response = await fetch(`http://127.0.0.1:${gateway.port}/${path}?$top=3`, { headers });
    const xml = await response.text();
    return `${response.status}, ${xml.match(/<entry/g)?.length} entries, next: ${xml.includes('rel="next"')}`;
  };
  const explored = async (): Promise<string> => `${(await http.ask("GET", "servicebus")).status}`;
  const results = await readWhile(inTurn<string>(names, remove), [page, page, page, explored]);
  expect(results.sort()).toEqual(["200", "200, 3 entries, next: true"]);
});

it("RabbitMQ's lists are answered while queues, exchanges and virtual hosts are deleted", async () => {
  const put = async (path: string, body: object = {}): Promise<string> => {
    expect(await http.ask("PUT", path, body), path).toMatchObject({ status: 201, body: undefined });
    return path;
  };
  const paths: string[] = [];
  for (const n of range(2)) {
    for (const type of ["classic", "stream"])
      paths.push(await put(`queues/%2F/${type}${n}`, { durable: true, arguments: { "x-queue-type": type } }));
    paths.push(await put(`exchanges/%2F/e${n}`, { type: "fanout" }), await put(`vhosts/v${n}`));
    await http.ask("POST", `bindings/%2F/e/e${n}/q/classic${n}`, {});
    await put(`queues/v${n}/q`, { durable: true });
    await put(`queues/v${n}/s`, { durable: true, arguments: { "x-queue-type": "stream" } });
  }
  const lists = [
    ...["queues", "exchanges", "bindings", "vhosts", "policies", "parameters", "vhost-limits", "definitions"],
    ...["connections", "channels", "consumers", "nodes", "overview"],
  ];
  const reads = lists.map((list) => async () => {
    const { status, body } = await http.ask("GET", list);
    return status === 200 ? "200" : `${list}: ${status} ${JSON.stringify(body)}`;
  });
  const deleting = inTurn(paths, async (path) => expect((await http.ask("DELETE", path)).status, path).toBe(204));
  expect(await readWhile(deleting, reads)).toEqual(["200"]);
});

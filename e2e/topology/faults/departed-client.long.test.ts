// The column "the client leaves" of the table of operations. All operations wait in one outage, during which their
// connections are lost.
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { startProxy } from "../../harness/faults/proxy.ts";
import type { Gateway } from "../../harness/gateways/gateway.ts";
import { managementUrl } from "../../harness/gateways/http.ts";
import { releaseAll } from "../../harness/owned.ts";
import { PATIENCE } from "../../harness/patience.ts";
import { Clients } from "./clients.ts";
import { OPERATIONS } from "./operations.ts";
import { Site } from "./site.ts";

/** A command line program is its own client, and its work ends with its process. */
const WITHOUT_CONNECTION = /^the command/;
/** A message that was not confirmed may be stored or not. */
const PUBLISHES = /^(basic\.publish|a Service Bus (send|batch))/;
/** A completion removes only the message that its client has processed, and only while the lock lasts. */
const COMPLETION = /^complete/;

const rows = Object.entries(OPERATIONS).filter(([name]) => !WITHOUT_CONNECTION.test(name));
let site: Site;

beforeAll(async () => {
  site = await Site.start(1);
});

afterAll(async () => {
  await site.nats.close();
  await releaseAll();
});

it.for([
  ["follower", 1],
  ["leader", 0],
] as const)("no waiting operation of the %s takes effect after its client has left", async ([role, slot]) => {
  const [gateway, tap] = [site.gateways[slot] as Gateway, site.taps[slot]];
  const amqp = await startProxy("127.0.0.1", gateway.port);
  const serviceBus = await startProxy("127.0.0.1", gateway.port);
  const http = await startProxy("127.0.0.1", Number(new URL(managementUrl(gateway)).port));
  onTestFinished(() => tap?.release());
  const outage = Promise.withResolvers<void>();
  const runs = [];
  for (const [index, [name, operation]] of rows.entries()) {
    const other = new Clients(site, 1 - slot, `${role}${index}`);
    await operation.create?.(other);
    const before = await operation.read(other);
    await new Promise<void>((resolve, reject) => {
      const connected = () => {
        resolve();
        return outage.promise;
      };
      operation
        .run(
          new Clients(site, slot, other.name, {
            port: amqp.port,
            managementPort: http.port,
            serviceBusPort: serviceBus.port,
            connected,
          }),
        )
        .catch(reject);
    });
    runs.push({
      name,
      read: () => operation.read(other),
      allowed: PUBLISHES.test(name) || COMPLETION.test(name) ? [before, operation.done] : [before],
    });
  }

  const start = gateway.lines.length;
  const logged = (text: string) => gateway.lines.slice(start).filter(({ msg }) => msg.startsWith(text)).length;
  tap?.cut();
  await expect.poll(() => logged("JetStream is unavailable")).toBeGreaterThan(0);
  outage.resolve();
  await sleep(500);
  await Promise.all([amqp.close(), http.close(), serviceBus.close()]);
  await expect.poll(() => logged("connection closed")).toBeGreaterThanOrEqual(amqp.accepted);
  tap?.release();
  // A change that is sent now comes behind those that have waited.
  const last = new Clients(site, slot, role);
  await expect.poll(() => last.channel((channel) => channel.assertQueue(role)), { timeout: PATIENCE }).toBeDefined();
  await sleep(1_000);

  const changed = [];
  for (const { name, read, allowed } of runs) {
    const found = await read();
    if (!allowed.includes(found)) changed.push(`${name}: ${found}`);
  }
  expect(changed).toEqual([]);
});

// Another user of the NATS account acts beside backlogs of every kind. No message is lost, except those that it deletes
// itself.
import type { StoredMsg } from "@nats-io/jetstream";
import { it } from "vitest";
import { bootGateway } from "../../harness/gateways/booted.ts";
import { type NatsClient, openNats } from "../../harness/nats/client.ts";
import { startBehindLeaf } from "../../harness/nats/leaf.ts";
import { startNats } from "../../harness/nats/server.ts";
import { until } from "../../harness/patience.ts";
import { entityFile } from "../../harness/servicebus/entity-file.ts";
import { BACKLOGS, type Backlog, END, openClients } from "./backlogs.ts";
import { ROWS, type Stream } from "./neighbour-acts.ts";

const kept = (from: number, length: number) => Array.from({ length }, (_, index) => `kept.${from + index}`);
/** A client holds these while the neighbour acts, and then acknowledges the last one. */
const HELD = ["kept.0", "doomed.0", "kept.acknowledged"];
const EARLIER = [...HELD, ...kept(1, 10), "doomed.1", ...kept(11, 9)];
const LATER = [...kept(20, 10), END];

async function streamsOf(client: NatsClient): Promise<Stream[]> {
  const { manager, nats } = client;
  const api = async (verb: string, body?: object) => {
    const { error } = (await nats.request(`$JS.API.${verb}`, JSON.stringify(body), { timeout: 30_000 })).json<{
      error?: object;
    }>();
    if (error !== undefined) throw new Error(`${verb}: ${JSON.stringify(error)}`);
  };
  return await Promise.all(
    (await manager.streams.list().next()).map(async ({ config: { name, subjects }, state }) => {
      const length = name.startsWith("KV_") ? 0 : state.last_seq;
      const all = await Promise.all(
        Array.from({ length }, (_, index) => manager.streams.getMessage(name, { seq: index + 1 })),
      );
      const stored = all.filter((message): message is StoredMsg => /kept|doomed/.test(message?.string() ?? ""));
      return { ...client, api, name, subject: subjects[0] ?? "", stored };
    }),
  );
}

const cases = ROWS.flatMap((row) => Object.keys(BACKLOGS).map((profile) => [row.title, profile, row] as const));

it.concurrent.for(cases)("a neighbour of each stream %s: %s", async ([, profile, row], { expect, onTestFinished }) => {
  const server = row.isBehindLeaf ? await startBehindLeaf() : { ...(await startNats()), env: {} };
  onTestFinished(() => server.stop());
  // One set is drained through the gateway that saw the neighbour, and the other after a restart.
  const [live = [], restarted = []] = ["a", "b"].map((suffix) => BACKLOGS[profile]?.(suffix));
  const all = [...live, ...restarted];
  const entities = all.flatMap(({ name, entity }) => (entity ? { Name: name, Properties: entity } : []));
  const env = {
    NATS_URL: server.url,
    AMQP_PROFILE: profile,
    ...(entities.length > 0 && { AMQP_SERVICEBUS_CONFIG: entityFile(entities) }),
    ...server.env,
  };
  let gateway = await bootGateway({ env });
  let clients = await openClients(gateway);
  const neighbour = await openNats(server.url);
  const { lines } = gateway;
  onTestFinished(async () => {
    await Promise.all([clients.close(), neighbour.close()]);
    await gateway.stop();
  });

  for (const backlog of all) await backlog.declare?.(clients);
  for (const backlog of all) await backlog.send(clients, EARLIER);
  const acknowledgements = await Promise.all(all.map((backlog) => backlog.hold?.(clients, HELD.length)));
  const streams = (await streamsOf(neighbour)).filter(({ name }) => !(row.sparesBucket && name.startsWith("KV_")));
  await Promise.all(streams.map(row.act));
  const { warning = entities.length > 0 ? row.serviceBusWarning : undefined } = row;
  const reported = () => lines.filter(({ level }) => level === "warn" || level === "error").map(({ msg }) => msg);
  if (warning !== undefined) await expect.poll(reported).toContainEqual(expect.stringMatching(warning));
  for (const { name } of streams)
    await until(async () => !(await neighbour.manager.streams.info(name)).config.subject_transform);
  const count = (text: string) => lines.filter(({ msg }) => msg.includes(text)).length;
  await until(() => count("publishes are accepted again") >= count("publishes are refused"));
  for (const acknowledge of acknowledgements) acknowledge?.();
  for (const backlog of all) await backlog.send(clients, LATER);
  const logged = lines.length;
  await until(() => lines.slice(logged).some(({ msg }) => msg === "compacted the stream"));

  const mayLack = (body: string) =>
    body === HELD.at(-1) || (row.deletes === "earlier" ? EARLIER.includes(body) : body.startsWith(`${row.deletes}`));
  const isServerFaulty = lines.some(({ msg }) => row.serverFault?.test(msg));
  const check = async (backlog: Backlog) => {
    const atRisk = isServerFaulty && /^(plain|quorum)/.test(backlog.name) ? HELD : [];
    const expected = [...EARLIER, ...LATER].filter((body) => !mayLack(body) && !atRisk.includes(body));
    const bodies = await backlog.drain(clients, expected.filter((body) => body.startsWith("kept")).length);
    const inOrder = (some: string[]) => (backlog.isUnordered ? some.toSorted() : some);
    expect.soft(inOrder(bodies.filter((body) => expected.includes(body))), backlog.name).toEqual(inOrder(expected));
  };
  await clients.close();
  clients = await openClients(gateway);
  await Promise.all(live.map(check));
  await clients.close();
  await gateway.stop();
  gateway = await bootGateway({ env });
  clients = await openClients(gateway);
  await Promise.all(restarted.map(check));

  await expect.poll(neighbour.messages, { message: "the stream is still trimmed" }).toBe(0);
  expect([...lines, ...gateway.lines].filter(({ task }) => task === "purge-guard")).toEqual([]);
  for (const { serviceBusWarning } of ROWS.filter((other) => other !== row))
    expect(lines.filter(({ msg }) => serviceBusWarning?.test(msg))).toEqual([]);
});

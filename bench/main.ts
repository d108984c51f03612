// `npm run bench`: every row on our gateway, on RabbitMQ 4 and on nats-server alone, interleaved, as a table with
// verdicts; the same on three servers each; then the rows that are ours alone; then the codecs and the translator by
// themselves.
//
//   npm run bench -- [quick|full] [--only WORDS] [--no-reference] [--no-micro]
//
// quick (the default) takes minutes and says where to look; full takes five rounds of every row, and only its medians
// count. A shared machine's rates vary by 2 to 3 between rounds: ratios within a round and CPU per message do not.
import { arch, cpus, loadavg, platform } from "node:os";
import { parseArgs } from "node:util";
import { Amqpload } from "./amqpload.ts";
import { compare, type Part } from "./compare.ts";
import { EVERYDAY_ROWS } from "./everyday/rows.ts";
import { measureCodec } from "./micro/codec.ts";
import { measureCodec10 } from "./micro/codec10.ts";
import { measureEngine10 } from "./micro/engine10.ts";
import { lineOf } from "./micro/measure.ts";
import { measureTranslator } from "./micro/translator.ts";
import { DELETION } from "./own/deletion.ts";
import { IDLE_CONNECTIONS } from "./own/idle-connections.ts";
import { IDLE_MEMORY } from "./own/idle-memory.ts";
import { IMAGE_START } from "./own/image-start.ts";
import { OVERLOAD } from "./own/overload.ts";
import { OWNER_ROWS } from "./own/owner.ts";
import { RESTRICTED_USERS } from "./own/restricted-users.ts";
import { SERVICE_BUS_RESET } from "./own/service-bus-reset.ts";
import { syncRow } from "./own/sync.ts";
import { TEN_THOUSAND_QUEUES } from "./own/ten-thousand-queues.ts";
import { TENANT_ROWS } from "./own/tenants.ts";
import { WORKERS_ROW } from "./own/workers.ts";
import type { Effort, OwnRow } from "./row.ts";
import { AMQP10, entities, SERVICE_BUS_ROWS } from "./rows/amqp10.ts";
import { CALM } from "./rows/calm.ts";
import { CONSUME } from "./rows/consume.ts";
import { LARGE } from "./rows/large.ts";
import { MANY_QUEUES, MANY_QUEUES_ON_THREE, MANY_QUORUM_QUEUES } from "./rows/many-queues.ts";
import { PROFILE, UNUSED_PROFILE } from "./rows/profile.ts";
import { PUBLISH } from "./rows/publish.ts";
import { THREE_SERVERS, THREE_SERVERS_SYNCED } from "./rows/three-servers.ts";
import { startOurCluster, startOurs, startReference, startReferenceCluster } from "./targets.ts";

const EFFORTS: Readonly<Record<string, Effort>> = {
  quick: { rounds: 2, scale: 0.5, warmUpMs: 2_000 },
  full: { rounds: 5, scale: 1, warmUpMs: 10_000 },
};
const PARTS: readonly Part[] = [
  {
    title: "One server each",
    rows: [...PUBLISH, ...CONSUME, ...LARGE, ...CALM, ...AMQP10],
    ours: startOurs,
    reference: startReference,
  },
  {
    title: "The RabbitMQ profile",
    rows: [...PROFILE, ...MANY_QUEUES],
    ours: () => startOurs({ env: { AMQP_PROFILE: "rabbitmq" } }),
    reference: startReference,
  },
  {
    title: "Quorum queues with checkpoints",
    rows: MANY_QUORUM_QUEUES,
    ours: () => startOurs({ env: { AMQP_PROFILE: "rabbitmq", AMQP_QUORUM_QUEUES: "checkpoints" } }),
    reference: startReference,
  },
  {
    title: "Azure Service Bus, where a message is sent, locked and completed, and RabbitMQ's queues over AMQP 1.0",
    rows: SERVICE_BUS_ROWS,
    ours: () => startOurs({ env: { AMQP_SERVICEBUS_CONFIG: entities() } }),
    reference: startReference,
  },
  {
    title:
      "Three servers each, with defaults: RabbitMQ syncs to disk before it confirms, nats-server every two minutes",
    rows: THREE_SERVERS,
    ours: () => startOurCluster(""),
    reference: startReferenceCluster,
  },
  {
    title: "Three servers each, both sync to disk before they confirm",
    rows: THREE_SERVERS_SYNCED,
    ours: () => startOurCluster("sync_interval: always"),
    reference: startReferenceCluster,
  },
  {
    title: "Three servers each, under the profile: our classic queues and RabbitMQ's quorum queues",
    rows: MANY_QUEUES_ON_THREE,
    ours: () => startOurCluster("", { AMQP_PROFILE: "rabbitmq" }),
    reference: startReferenceCluster,
  },
];
const OWN: readonly OwnRow[] = [
  IDLE_CONNECTIONS,
  IDLE_MEMORY,
  OVERLOAD,
  ...TEN_THOUSAND_QUEUES,
  DELETION,
  WORKERS_ROW,
  SERVICE_BUS_RESET,
  IMAGE_START,
  UNUSED_PROFILE,
  ...TENANT_ROWS,
  ...RESTRICTED_USERS,
  ...OWNER_ROWS,
];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: "string", default: "" },
    reference: { type: "boolean", default: true },
    micro: { type: "boolean", default: true },
  },
  allowNegative: true,
});
const effort = EFFORTS[positionals[0] ?? "quick"];
if (effort === undefined) {
  console.error(`bench: '${positionals[0]}' is neither quick nor full`);
  process.exit(2);
}
const chosen = <T extends { readonly name: string }>(rows: readonly T[]): T[] =>
  rows.filter(({ name }) => name.includes(values.only));

await main(effort);

async function main(how: Effort): Promise<void> {
  if (platform() !== "linux") throw new Error("the bench reads /proc: it needs Linux");
  const load = Amqpload.build();
  try {
    const [cpu] = cpus();
    console.log(
      `${cpus().length} x ${cpu?.model ?? arch()}, Node ${process.version}, load ${loadavg()[0]?.toFixed(1)}\n`,
    );
    for (const part of values.reference ? PARTS : []) {
      await compare({ ...part, rows: chosen(part.rows) }, load, how);
    }
    for (const row of chosen([...OWN, ...EVERYDAY_ROWS, syncRow(values.reference)])) {
      console.log(`\n${row.name} (${row.must})`);
      try {
        const { lines, met } = await row.measure(load, how);
        for (const line of lines) console.log(`  ${line}`);
        if (met !== undefined) console.log(`  ${met ? "must" : "under must"}`);
      } catch (error) {
        console.log(`  failed: ${error instanceof Error ? error.message : error}`);
      }
    }
    if (values.micro && values.only === "") {
      console.log("\n| call | ns |\n|---|---|");
      for (const figure of [
        ...(await measureCodec()),
        ...measureCodec10(),
        ...measureEngine10(),
        ...measureTranslator(),
      ])
        console.log(lineOf(figure));
    }
  } finally {
    load.remove();
  }
}

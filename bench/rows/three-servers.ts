// Production against production: three servers of each broker, every message on all of them. RabbitMQ's are quorum
// queues, which it syncs to disk before it confirms; nats-server does so only with `sync_interval: always`. The first
// server is the one that leads RabbitMQ's queue, its best case; `{other}` is another one, as behind a load balancer.
import { type Bounds, messageRow, type Row } from "../row.ts";

const QUORUM = "-y quorum -d -s 1024 -n {n}";

function rows(name: string, must: Bounds): readonly Row[] {
  return [
    messageRow(`${name}: confirmed publish, window 1000`, `-m pub -w 1000 ${QUORUM}`, 30_000, must, must),
    messageRow(`${name}: confirmed publish, window 100`, `-m pub -w 100 ${QUORUM}`, 15_000, must, must),
    messageRow(`${name}: publish + consume + ack`, `-m flow -w 1000 -f 100 ${QUORUM}`, 20_000, must, must),
    messageRow(
      `${name}: publish on one, consume + ack on another`,
      `-m flow -w 1000 -f 100 -O {other} ${QUORUM}`,
      20_000,
      must,
      must,
    ),
    messageRow(
      `${name}: 500/s, publish + consume + ack`,
      `-m rate -r 500 -w 1000 -f 100 ${QUORUM}`,
      1_500,
      {},
      {},
      500,
    ),
  ];
}

export const THREE_SERVERS: readonly Row[] = rows("three servers", { throughput: 2.5 });
export const THREE_SERVERS_SYNCED: readonly Row[] = rows("three servers, both sync", { throughput: 1.5 });

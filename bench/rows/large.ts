// Large bodies: copies and buffers instead of messages a second.
import { messageRow, type Row } from "../row.ts";

export const LARGE: readonly Row[] = [
  messageRow(
    "publish + consume + ack, 16 KiB",
    "-m flow -d -w 1000 -f 100 -s 16384 -n {n}",
    10_000,
    { throughput: 0.6, cpu: 1.2 },
    { throughput: 1, cpu: 0.9 },
  ),
  messageRow(
    "confirmed publish, 64 KiB",
    "-m pub -d -w 1000 -s 65536 -n {n}",
    4_000,
    { throughput: 1 },
    { throughput: 1.5 },
  ),
  messageRow(
    "publish + consume + ack, 64 KiB",
    "-m flow -d -w 1000 -f 100 -s 65536 -n {n}",
    4_000,
    { throughput: 1 },
    { throughput: 1.5 },
  ),
  messageRow(
    "confirmed publish, 1 MiB",
    "-m pub -d -w 1000 -s 1048576 -n {n}",
    300,
    { throughput: 0.7 },
    { throughput: 1 },
  ),
  messageRow(
    "publish + consume + ack, 1 MiB",
    "-m flow -d -w 1000 -f 100 -s 1048576 -n {n}",
    300,
    { throughput: 0.7 },
    { throughput: 1 },
  ),
];

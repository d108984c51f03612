// Single servers for the profile torture whose fault is not a kill: a power cut under the embedded server, and a full
// account.
import { setTimeout as sleep } from "node:timers/promises";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { mountDisk } from "../../../harness/faults/power-cut.ts";
import { startNats } from "../../../harness/nats/server.ts";
import type { NatsProcesses } from "./nats.ts";

const ACCOUNT_BYTES = 32 * 1024 ** 2;
/** Enough for the leases, and too little for the gateway to admit a message. */
const SPARE_BYTES = 24_000;
const FILLER = "FILLER";
const FILLER_MESSAGE_BYTES = 1_000_000;
/** Longer than any delay of the scenarios. */
const MIN_FULL_MS = 2_500;

/** One gateway with two workers and default settings. */
export async function embeddedOnDisk(): Promise<NatsProcesses> {
  const disk = await mountDisk(["noauto_da_alloc"]);
  return {
    urls: "",
    dataDir: disk.path,
    env: { AMQP_WORKERS: "2" },
    faultKind: "nats-kill",
    strike: async (_away, draw) => {
      if (draw < 0.5) await disk.commitJournal();
      await disk.cutPower();
    },
    stop: () => disk.release(),
  };
}

/** Another application's stream takes nearly all of the account's storage for a while. */
export async function fillingAccount(): Promise<NatsProcesses> {
  const account = `accounts { APP { jetstream: { max_file: ${ACCOUNT_BYTES} }, users: [{ user: app, password: app }] } }`;
  const nats = await startNats({ conf: `${account}\nno_auth_user: app` });
  const connection = await connect({ servers: nats.url });
  const manager = await jetstreamManager(connection);
  const room = async (): Promise<number> => ACCOUNT_BYTES - SPARE_BYTES - (await manager.getAccountInfo()).storage;
  return {
    urls: nats.url,
    env: {},
    faultKind: "storage-full",
    strike: async (away) => {
      await manager.streams.add({ name: FILLER, subjects: [FILLER] });
      for (let bytes = await room(); bytes > 0; bytes = await room()) {
        await connection.request(FILLER, Buffer.alloc(Math.min(bytes, FILLER_MESSAGE_BYTES)), { timeout: 30_000 });
      }
      await sleep(MIN_FULL_MS + away);
      await manager.streams.delete(FILLER);
    },
    stop: async () => {
      await connection.close();
      await nats.stop();
    },
  };
}

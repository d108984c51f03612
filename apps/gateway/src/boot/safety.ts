/**
 * Refuses a start on NATS servers that may lose or show the broker's data, or fill up, until the operator has decided. It runs
 * before anything is stored, and `check` repeats it.
 */

import { SnapshotApi } from "@amqp/admin";
import { lacksRoomForReplicas, SINGLE_REPLICA_REMEDY } from "@amqp/core/nats";
import { BootError, forEachConcurrently } from "@amqp/util";
import { readAccounts } from "../config/auth/accounts.ts";
import type { Config } from "../config/config.ts";
import { SYNC_REMEDY } from "../config/storage/sync.ts";
import { connectNats, explain, type NatsAddress, type NatsConnections } from "../nats/nats.ts";
import { holdsUsers } from "../nats/stored-users.ts";
import { answersStranger } from "../nats/stranger.ts";
import type { Logger } from "../telemetry/log.ts";
import { needsStoredLimit, readStoredLimit } from "./storage-limit.ts";

const UNSYNCED: string = `AMQP_SYNC is not set, and by default a power cut makes nats-server lose the confirmed messages of the last two minutes. Either ${SYNC_REMEDY}; or accept that loss with \`AMQP_SYNC=interval\`.`;
export const OPEN_NATS: string =
  "This broker requires logins or keys, but a NATS client without a login can read its messages and password hashes. Either make NATS require a login, as its flags --user and --pass do, and give that login to the gateway in NATS_USER and NATS_PASSWORD; or, if the network keeps all other clients away from NATS, set `AMQP_ALLOW_OPEN_NATS=1`.";
const NO_LIMIT: string =
  "has no storage limit, and a backlog that fills NATS would stop its consumers too. Each server holds its max_file_store, by default 75 % of its free disk. Either give the account a max_file below that size, or set `AMQP_STREAM_MAX_BYTES` to at most 40 % of it.";
const ONE_REPLICA: string = `The NATS cluster cannot store three replicas of a new broker. Either ${SINGLE_REPLICA_REMEDY}.`;

const ACCOUNTS_AT_ONCE = 16;

/** Whether the settings keep some clients out, who must then not reach NATS either. */
export function hasLoginsOrKeys({ auth, serviceBus }: Config): boolean {
  return auth.kind !== "none" || serviceBus?.keysFile !== undefined;
}

/** @throws BootError that names every hazard */
export async function requireSafeNats(config: Config, nats: NatsAddress, log: Logger): Promise<void> {
  const hazards = config.sync === undefined ? [UNSYNCED] : [];
  // With NATS accounts the gateway has no single login, and `checkLogins` refuses an open server.
  if (config.auth.kind === "nats") hazards.push(...(await unlimitedAccounts(config, config.auth, nats, log)));
  else if (hazards.length > 0 || !config.allowsOpenNats || needsStoredLimit(config)) {
    const { publishing, close } = await connectNats(nats, log, config.natsTimeout);
    try {
      if (!config.allowsOpenNats && (await exposesSecrets(config, nats, publishing))) hazards.push(OPEN_NATS);
      if (needsStoredLimit(config) && (await readStoredLimit(config, nats, publishing, log)) === undefined)
        hazards.push(`The NATS account ${NO_LIMIT}`);
      // A missing server may be about to start, so without another hazard the creation of the stream decides.
      const { stream, bucket, streamReplicas: replicas, streamMaxBytes: maxBytes } = config;
      const wanted = { stream, bucket, replicas, maxBytes, domain: nats.domain };
      if (hazards.length > 0 && (await lacksRoomForReplicas(publishing, wanted))) hazards.push(ONE_REPLICA);
    } catch (error) {
      throw explain(error, nats.servers, `the bucket ${config.bucket}`);
    } finally {
      await close();
    }
  }
  if (hazards.length === 0) return;
  const listed = hazards.map((text, index) => (hazards.length > 1 ? `(${index + 1}) ${text}` : text));
  throw new BootError("a start on these NATS servers needs your decision", listed.join(" "));
}

/** One hazard that names the accounts without a storage limit, or none. */
async function unlimitedAccounts(
  config: Config,
  { accountsFile }: Extract<Config["auth"], { kind: "nats" }>,
  nats: NatsAddress,
  log: Logger,
): Promise<readonly string[]> {
  if (!needsStoredLimit(config)) return [];
  const logins = [...(await readAccounts(accountsFile))];
  const unlimited = new Set<string>();
  await forEachConcurrently(logins, ACCOUNTS_AT_ONCE, async ([name, login]) => {
    // Opening the broker reports an account that fails, with its name.
    const limit = await connectNats({ ...nats, login }, log, config.natsTimeout)
      .then(({ publishing, close }) => readStoredLimit(config, nats, publishing, log).finally(close))
      .catch(() => "unknown");
    if (limit === undefined) unlimited.add(name);
  });
  return unlimited.size === 0 ? [] : [`Each of the NATS accounts [${[...unlimited].sort().join(", ")}] ${NO_LIMIT}`];
}

async function exposesSecrets(config: Config, nats: NatsAddress, own: NatsConnections["publishing"]): Promise<boolean> {
  const hasSecrets =
    hasLoginsOrKeys(config) ||
    (!config.ignoresStoredUsers && (await holdsUsers(new SnapshotApi(own, nats.domain), config.bucket)));
  return hasSecrets && (await answersStranger(own, nats, config.bucket));
}

/** Finds out which NATS servers run. It uses connections of its own and no JetStream, so it works during an outage. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Reachability } from "@amqp/admin";
import { codeOf } from "@amqp/util";
import { type NatsConnection, TimeoutError } from "@nats-io/nats-core";
import { connectOnce, type NatsAddress } from "./nats.ts";

/** Every server answers this for any account, if the login may ask. */
const SERVER_PING_SUBJECT = "$SYS.REQ.ACCOUNT.PING.STATZ";
const SMALLEST_CLUSTER = 3;
const NO_ANSWER = "no answer";
const NETWORK_ERRORS = /^(ECONNREFUSED|ECONNRESET|EHOSTUNREACH|ENETUNREACH|ETIMEDOUT|ENOTFOUND|EAI_AGAIN)$/;

/** Finds out which NATS servers can be reached. Never rejects, and answers within the timeout. */
export async function probeServers(address: NatsAddress, timeoutMs: number): Promise<Reachability> {
  const expected = Math.max(address.servers.length, SMALLEST_CLUSTER);
  const probes = await Promise.all(address.servers.map((url) => probe(address, url, expected, timeoutMs)));
  const down = probes.flatMap(({ server, reason }) => (reason === undefined ? [] : [{ server, reason }]));
  const [running = []] = probes.map(({ names }) => names).sort((one, other) => other.length - one.length);
  const isLost = running.length > 0 ? 2 * running.length <= expected : 2 * down.length > probes.length;
  const isRefused = 2 * down.filter(({ reason }) => reason !== NO_ANSWER).length > probes.length;
  return { down, running, isLost, isRefused };
}

async function probe(
  address: NatsAddress,
  url: string,
  expected: number,
  timeoutMs: number,
): Promise<{ readonly server: string; readonly reason?: string | undefined; readonly names: readonly string[] }> {
  const server = url.replace(/^\w+:\/\//, "");
  const deadline = performance.now() + timeoutMs;
  const connecting = connectOnce(address, url, timeoutMs);
  try {
    // The client's timeout does not cover the lookup of a host name.
    const connection = await Promise.race([connecting, sleep(timeoutMs, undefined, { ref: false })]);
    if (connection === undefined) return { server, reason: NO_ANSWER, names: [] };
    return { server, names: await findMajority(connection, expected, deadline - performance.now()).catch(() => []) };
  } catch (error) {
    return { server, reason: networkFailure(error), names: [] };
  } finally {
    void connecting.then((connection) => connection.close()).catch(() => undefined);
  }
}

/**
 * Describes an error of the network. Undefined for other errors: a server that refuses the login or the certificate is
 * running.
 */
function networkFailure(error: unknown): string | undefined {
  if (!(error instanceof Error)) return undefined;
  if (error instanceof TimeoutError) return NO_ANSWER;
  if (error.message === "connection refused") return error.message;
  return NETWORK_ERRORS.exec(String(codeOf(error)))?.[0] ?? networkFailure(error.cause);
}

/** The servers that answer through this connection, until they are a majority or the time is over. */
async function findMajority(connection: NatsConnection, expected: number, maxWait: number): Promise<readonly string[]> {
  const { cluster, server_name: own } = connection.info ?? {};
  // A single leaf node names its cluster after itself.
  if (cluster === undefined || cluster === own) return [];
  const names = new Set<string>();
  const request = JSON.stringify({ include_unused: true, cluster });
  for await (const answer of await connection.requestMany(SERVER_PING_SUBJECT, request, {
    strategy: "timer",
    maxWait,
  })) {
    const { name } = answer.json<{ server?: { name?: string } }>().server ?? {};
    if (name !== undefined) names.add(name);
    if (2 * names.size > expected) break;
  }
  return [...names].sort();
}

/**
 * Finds the nats-server for tests and benchmarks, and passes it on as NATS_SERVER_BIN. It needs a build, because the
 * finder is part of the gateway, which must also work outside this repository.
 */
import { root } from "./child.mjs";

/**
 * The environment with NATS_SERVER_BIN set to a nats-server that is new enough, fetched if need be.
 * @param {NodeJS.ProcessEnv} env
 */
export async function natsServer(env) {
  const { findNatsServer } = await import(new URL("apps/gateway/dist/nats-server.js", root).href);
  const found = await findNatsServer({ env, tell: console.error });
  return { ...env, NATS_SERVER_BIN: found.path };
}

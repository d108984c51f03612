// A hub with JetStream, and a leaf node without it.
import { freePort } from "../free-ports.ts";
import { until } from "../patience.ts";
import { startNats } from "./server.ts";

/** `url` is the hub's, and `env` connects a gateway to the leaf node. */
export async function startBehindLeaf() {
  const port = await freePort();
  const hub = await startNats({ conf: `jetstream { domain: hub }\nleafnodes { listen: "127.0.0.1:${port}" }` });
  const leaf = await startNats({
    conf: `leafnodes { remotes: [{ url: "nats://127.0.0.1:${port}" }] }`,
    hasJetStream: false,
  });
  const client = await leaf.connect();
  await until(() => client.request("$JS.hub.API.INFO").then(Boolean, () => false));
  const stop = async (): Promise<void> => {
    await leaf.stop();
    await hub.stop();
  };
  return { url: hub.url, leaf, hub, env: { NATS_URL: leaf.url, NATS_JS_DOMAIN: "hub" }, stop };
}

// Replaces the outdated pods of the NATS servers' StatefulSet, one at a time and only while the other two are ready.
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const POLL_INTERVAL_MS = 2_000;
const {
  ACCOUNT_FOLDER: folder,
  STATEFUL_SET: name,
  KUBERNETES_SERVICE_HOST: host,
  KUBERNETES_SERVICE_PORT: port,
} = process.env;
if (host === undefined) throw new Error("KUBERNETES_SERVICE_HOST is not set: run this in a pod");

/**
 * @typedef {object} Pod
 * @property {{name: string, uid: string, deletionTimestamp?: string, labels: Record<string, string>}} metadata
 * @property {{conditions?: {type: string, status: string, lastTransitionTime: string}[], containerStatuses?: {state:
 * {waiting?: object}}[]}} status
 */

/** @param {string} file */
const read = (file) => readFileSync([folder, file].join("/"), "utf8").trim();
const server = `https://${host.includes(":") ? `[${host}]` : host}:${port}`;

/**
 * Resolves to undefined if the object is gone or has changed, or if the disruption budget refuses an eviction.
 * @param {string} method
 * @param {string} api
 * @param {string} path
 * @param {object} [body]
 */
async function request(method, api, path, body) {
  const response = await fetch(`${server}/${api}/namespaces/${read("namespace")}/${path}`, {
    method,
    headers: { authorization: `Bearer ${read("token")}`, "content-type": "application/json" },
    body: body === undefined ? null : JSON.stringify(body),
  });
  const text = await response.text();
  if ([404, 409, 429].includes(response.status)) return undefined;
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
  return JSON.parse(text);
}

/** @param {Pod | undefined} pod */
function isReady(pod, minReadySeconds = 0) {
  const ready = pod?.status.conditions?.find(({ type, status }) => type === "Ready" && status === "True");
  if (ready === undefined || pod?.metadata.deletionTimestamp !== undefined) return false;
  return Date.now() - Date.parse(ready.lastTransitionTime) >= 1000 * minReadySeconds;
}

/** Takes the next step, and resolves to its description; undefined when all servers are current and ready. */
async function step() {
  const set = await request("GET", "apis/apps/v1", `statefulsets/${name}`);
  if (!(set?.status.observedGeneration >= set?.metadata.generation)) return "waiting for the StatefulSet's controller";
  const names = [2, 1, 0].map((ordinal) => `${name}-${ordinal}`);
  /** @type {(Pod | undefined)[]} */
  const pods = await Promise.all(names.map((each) => request("GET", "api/v1", `pods/${each}`)));
  const down = names.filter((_, place) => !isReady(pods[place], set.spec.minReadySeconds));
  const outdated = pods
    .filter((pod) => pod !== undefined)
    .filter(
      (pod) =>
        pod.metadata.deletionTimestamp === undefined &&
        pod.metadata.labels["controller-revision-hash"] !== set.status.updateRevision,
    );
  for (const { metadata, status } of outdated) {
    const path = `pods/${metadata.name}`;
    const deleteOptions = { preconditions: { uid: metadata.uid } };
    // A server that cannot start is no part of the majority, and the update may repair it.
    if (status.containerStatuses?.every(({ state }) => state.waiting !== undefined)) {
      if (await request("DELETE", "api/v1", path, deleteOptions)) return `replacing ${metadata.name}`;
    } else if (down.every((each) => each === metadata.name)) {
      const eviction = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name: metadata.name }, deleteOptions };
      const isEvicted = await request("POST", "api/v1", `${path}/eviction`, eviction);
      return isEvicted ? `replacing ${metadata.name}` : `waiting for the disruption budget to release ${metadata.name}`;
    }
  }
  return down.length === 0
    ? undefined
    : `waiting until ${down.join(" and ")} ${down.length === 1 ? "is" : "are"} ready`;
}

for (let last, state = await step(); state !== undefined; state = await step()) {
  if (state !== last) console.log(state);
  last = state;
  await sleep(POLL_INTERVAL_MS);
}
console.log("all NATS servers are current");

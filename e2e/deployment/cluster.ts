// A namespace on the Kubernetes cluster that AMQP_TEST_KUBECONFIG names, and a client that keeps a ledger there.
// No other configuration is read, so that a test never reaches a cluster of its user's.
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { basename, delimiter, join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished } from "vitest";
import { temporaryFolder } from "../harness/owned.ts";
import { root, tools } from "./tools.ts";

const { AMQP_TEST_KUBECONFIG: KUBECONFIG, AMQP_TEST_IMAGE } = process.env;
/** The cluster has this image with two tags: the chart's version, and `previous` for the last recorded release. */
export const IMAGE: string = AMQP_TEST_IMAGE ?? "localhost/amqp-gateway";
export const VERSION: string = JSON.parse(readFileSync(join(root, "package.json"), "utf8")).version;
export const lacksCluster: boolean = !KUBECONFIG;
const SLOWLY = { interval: 1_000 };
/** So many further confirms show that the broker serves. */
const PROGRESS = 20;

export interface Namespace {
  readonly name: string;
  /** Has a copy of `deploy`, and is the folder of the scripts. */
  readonly folder: string;
  /** Runs a script with this namespace as the default one, and resolves to its standard output. */
  sh(script: string): Promise<string>;
  apply(object: object): Promise<unknown>;
}

/** Creates a namespace with the restricted pod standard, which is deleted after the test. */
export async function createNamespace(): Promise<Namespace> {
  const [name, folder] = [`amqp-${randomUUID().slice(0, 8)}`, temporaryFolder("kubernetes")];
  cpSync(join(root, "deploy"), join(folder, "deploy"), {
    recursive: true,
    filter: (path) => basename(path) !== "secrets",
  });
  const env = { PATH: `${tools}${delimiter}${process.env.PATH}`, HOME: folder, KUBECONFIG: join(folder, "kubeconfig") };
  const sh = async (script: string, more: object = {}): Promise<string> => {
    const options = { cwd: folder, env: { ...env, ...more }, maxBuffer: 2 ** 26 };
    return (await promisify(execFile)("bash", ["-euo", "pipefail", "-c", script], options)).stdout;
  };
  writeFileSync(env.KUBECONFIG, await sh("kubectl config view --minify --flatten", { KUBECONFIG }), { mode: 0o600 });
  await sh(`kubectl create namespace ${name}
    kubectl label namespace ${name} pod-security.kubernetes.io/enforce=restricted
    kubectl config set-context --current --namespace ${name}
    kubectl wait --for=create serviceaccount/default`);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail")
      console.log(
        await sh(
          'kubectl get pods; for pod in $(kubectl get pods -o name); do kubectl logs "$pod" --tail 20 || :; done',
        ),
      );
    await sh(`kubectl delete namespace ${name} --wait=false`);
  });
  const apply = (object: object) => sh('kubectl apply -f - <<<"$OBJECT"', { OBJECT: JSON.stringify(object) });
  return { name, folder, sh, apply };
}

/** The client of ledger.mjs, in a pod of its own. */
export class Ledger {
  readonly #namespace: Namespace;
  readonly #env: Readonly<Record<string, string>>;

  /** @param broker its folder has the secrets of `create-secrets.sh` */
  constructor(namespace: Namespace, broker: Namespace, host: string) {
    const secret = (name: string): string =>
      readFileSync(join(broker.folder, "deploy/production/secrets", name), "utf8");
    const { password } = JSON.parse(secret("definitions.json")).users.find(
      ({ name }: { name: string }) => name === "app",
    );
    this.#namespace = namespace;
    this.#env = { AMQP_URL: `amqps://app:${password}@${host}:5671`, CA: secret("tls.pem") };
  }

  async start(): Promise<void> {
    await this.#startPod("run");
    await this.expectProgress();
  }

  /** Waits for further confirms, and for the delivery of every confirmed message. Resolves to those messages. */
  async expectProgress(): Promise<ReadonlySet<string>> {
    const before = (await this.#read("run")).confirmed.size;
    await expect.poll(async () => (await this.#read("run")).confirmed.size, SLOWLY).toBeGreaterThan(before + PROGRESS);
    const { confirmed } = await this.#read("run");
    await expect.poll(async () => [...confirmed.difference((await this.#read("run")).received)], SLOWLY).toEqual([]);
    return confirmed;
  }

  async stop(): Promise<void> {
    await this.#namespace.sh("kubectl delete pod run");
  }

  /** Checks that the queue without a consumer has these messages. */
  async expectBacklog(confirmed: ReadonlySet<string>): Promise<void> {
    await this.#startPod("read");
    await expect.poll(() => this.#namespace.sh("kubectl logs read --tail 1"), SLOWLY).toBe("empty\n");
    expect([...confirmed.difference((await this.#read("read")).received)]).toEqual([]);
  }

  async #read(pod: string) {
    const log = await this.#namespace.sh(`kubectl logs ${pod}`);
    const bodies = (kind: string) => new Set(log.match(new RegExp(`(?<=^${kind} )\\d+$`, "gm")));
    return { confirmed: bodies("confirmed"), received: bodies("received") };
  }

  async #startPod(task: string): Promise<void> {
    const container = {
      name: "ledger",
      image: `${IMAGE}:${VERSION}`,
      command: ["node", "--input-type=module", "--eval", readFileSync(new URL("ledger.mjs", import.meta.url), "utf8")],
      env: Object.entries({ ...this.#env, TASK: task }).map(([name, value]) => ({ name, value })),
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
    };
    const securityContext = { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } };
    await this.#namespace.apply({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: task, labels: { "amqp-client": "true" } },
      spec: { restartPolicy: "Never", securityContext, containers: [container] },
    });
    const phase = () => this.#namespace.sh(`kubectl get pod ${task} -o jsonpath={.status.phase}`);
    await expect.poll(phase, SLOWLY).not.toBe("Pending");
  }
}

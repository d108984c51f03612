// The commands of docs/operators/kubernetes.md on a cluster that runs pods, beside a client that keeps a ledger.
// cluster.ts says which cluster and images they need.
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { parse } from "yaml";
import { blocks } from "../docs/readme/documents.ts";
import { RELEASES } from "../harness/releases.ts";
import { createNamespace, IMAGE, Ledger, lacksCluster, type Namespace, VERSION } from "./cluster.ts";
import { root, run } from "./tools.ts";

const TIMEOUT = { timeout: 30 * 60_000 };
/** Three servers and two gateways fit on one small node with these. */
const SMALL = { requests: { cpu: "50m", memory: "128Mi" } };
const BACKUPS = {
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata: { name: "backups" },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
};

/** The manual's block with this text, for this namespace, and without the commands that build the image. */
function manual(text: string, { name }: Namespace): string {
  const block = blocks.find(({ document, code }) => document === "docs/operators/kubernetes.md" && code.includes(text));
  if (block === undefined) throw new Error(`the manual has no block with ${text}`);
  return block.code
    .replaceAll(/^(version=|docker ).*\n/gm, "")
    .replaceAll("registry.example/amqp-gateway", IMAGE)
    .replaceAll("amqp.default.svc", `amqp.${name}.svc`);
}

/** Deletes each pod with this label, and waits until all are ready again. */
async function deletePods({ sh }: Namespace, label: string, ledger: Ledger): Promise<void> {
  const selector = `-l app.kubernetes.io/name=${label}`;
  const pods = (await sh(`kubectl get pods ${selector} -o name`)).trim().split("\n");
  const ready = async () =>
    (await sh(`kubectl get pods ${selector} --no-headers`)).match(/ (\d)\/\1 +Running/g)?.length;
  for (const pod of pods) {
    await sh(`kubectl delete ${pod} --ignore-not-found`);
    await expect.poll(ready, { interval: 1_000 }).toBe(pods.length);
    await ledger.expectProgress();
  }
}

const GATEWAY_LOGS = "kubectl logs -l app.kubernetes.io/name=amqp-gateway -c gateway --tail=-1";

describe.skipIf(lacksCluster)("on the cluster of AMQP_TEST_KUBECONFIG", () => {
  it.for(["single", "cluster"])("the chart with mode %s keeps every confirmed message", TIMEOUT, async (mode) => {
    const [broker, clients] = [await createNamespace(), await createNamespace()];
    const { sh, folder } = broker;
    const follow = (text: string, edit = (script: string) => script) => sh(edit(manual(text, broker)));
    const documented = parse(manual("existingSecret: amqp", broker));
    const writeValues = (more: { image?: object; env?: object }): void => {
      const values = {
        ...{ ...documented, mode, persistence: { size: "6Gi" }, image: { ...documented.image, ...more.image } },
        gateway: { resources: SMALL, env: more.env ?? {} },
        nats: { resources: SMALL, affinity: { podAntiAffinity: null } },
        backup: { enabled: true, existingClaim: "backups", resources: SMALL },
        networkPolicy: {
          clients: [{ namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": clients.name } } }],
        },
      };
      writeFileSync(join(folder, "values.yaml"), JSON.stringify(values));
    };
    await broker.apply(BACKUPS);

    // The last release's chart and image.
    const release = run("git", ["rev-list", "--max-count=1", ...RELEASES]).trim();
    await sh(
      `mkdir previous && git -C "${root}" -c safe.directory='*' archive ${release} deploy/helm | tar x -C previous`,
    );
    writeValues({ image: { tag: "previous" } });
    await follow("create-secrets.sh amqp", (script) => script.replace("deploy/helm", "previous/$&"));
    const ledger = new Ledger(clients, broker, `amqp.${broker.name}.svc.cluster.local`);
    await ledger.start();

    const upgrade = () => follow("# applies");
    writeValues({});
    await upgrade();
    const images = "kubectl get deployments,statefulsets -l app.kubernetes.io/name=amqp-gateway -o jsonpath={..image}";
    expect(new Set((await sh(images)).split(" "))).toEqual(new Set([`${IMAGE}:${VERSION}`]));
    await ledger.expectProgress();

    const heartbeat = () => sh("kubectl exec service/amqp -c gateway -- amqp-gateway config | grep '^heartbeat' || :");
    writeValues({ env: { AMQP_HEARTBEAT: 17 } });
    await upgrade();
    await expect.poll(heartbeat, { interval: 1_000 }).toContain("17");
    await ledger.expectProgress();

    // As if the running release had a later format than its previous revision.
    await sh(`kubectl patch configmap amqp-gateway -p '{"data":{"format":"999"}}'`);
    await expect(sh("helm rollback amqp 2 --wait")).rejects.toThrow("amqp-same-format");
    expect(await heartbeat()).toContain("17");
    await sh(`kubectl patch configmap amqp-gateway -p '{"data":{"format":null}}'`);
    await sh("helm rollback amqp 3 --wait");
    await upgrade();

    for (const label of mode === "single" ? ["amqp-gateway"] : ["amqp-gateway", "nats"])
      await deletePods(broker, label, ledger);
    expect(await sh(GATEWAY_LOGS)).not.toMatch(/lost data|lost messages/);

    const confirmed = await ledger.expectProgress();
    const [, backup = ""] =
      /backed up to \/backups\/(\S+)/.exec(await follow(mode === "single" ? "-c backup" : "cronjob/")) ?? [];
    await ledger.stop();
    await follow("helm uninstall", (script) => script.replace("=monday", `=${backup}`));
    await ledger.expectBacklog(confirmed);
    await sh("kubectl exec service/amqp -c gateway -- amqp-gateway check");
  });

  it("the plain manifests keep every confirmed message", TIMEOUT, async () => {
    const broker = await createNamespace();
    const patch = (kind: string, ...more: object[]) => {
      const operations = [{ op: "replace", path: "/spec/template/spec/containers/0/resources", value: SMALL }, ...more];
      return { target: { kind }, patch: JSON.stringify(operations) };
    };
    const patches = [patch("Deployment"), patch("StatefulSet", { op: "remove", path: "/spec/template/spec/affinity" })];
    const kustomization = "deploy/production/kustomization.yaml";
    appendFileSync(join(broker.folder, kustomization), `patches: ${JSON.stringify(patches)}\n`);
    await broker.sh(`sed -i 's|newName: .* }|newName: ${IMAGE}, newTag: ${VERSION} }|' ${kustomization}`);
    await broker.sh(manual("kubectl apply -k", broker));
    const ledger = new Ledger(broker, broker, "amqp");
    await ledger.start();
    for (const label of ["amqp-gateway", "nats"]) await deletePods(broker, label, ledger);
    const confirmed = await ledger.expectProgress();
    await ledger.stop();
    await ledger.expectBacklog(confirmed);
  });
});

// The Helm chart and the plain manifests, on an API server without nodes. The pods run as processes, on other
// addresses.
import { spawn, spawnSync } from "node:child_process";
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { type ConfirmChannel, connect } from "amqplib";
import { beforeAll, describe, expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { freePorts } from "../harness/free-ports.ts";
import { type Gateway, startGateway } from "../harness/gateways/gateway.ts";
import { ask, opsPort, scrape } from "../harness/gateways/ops.ts";
import { own, temporaryFolder } from "../harness/owned.ts";
import { missing } from "../harness/script.ts";
import { type Pod, preparePod, type Resource } from "./pod.ts";
import { helm, kubectl, root, run, startKubernetes, tools, withSecrets } from "./tools.ts";

const CHART = "deploy/helm/amqp";
const REQUIRED = { image: { repository: "registry.example/amqp-gateway", tag: "1" }, existingSecret: "amqp" };
const DIGEST = `sha256:${"a".repeat(64)}`;
const WORKLOAD = {
  podLabels: { tier: "data" },
  priorityClassName: "system-cluster-critical",
  podSecurityContext: { supplementalGroups: [7] },
  affinity: {
    nodeAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: {
        nodeSelectorTerms: [{ matchExpressions: [{ key: "pool", operator: "Exists" }] }],
      },
    },
  },
};
/** What a platform team sets. */
const PLATFORM = {
  ...{ mode: "cluster", ipv6: true, gateway: WORKLOAD, nats: WORKLOAD, commonLabels: { team: "mq" } },
  image: { repository: REQUIRED.image.repository, digest: DIGEST, pullPolicy: "Always" },
  serviceAccount: { create: true, annotations: { role: "broker" } },
  persistence: { size: "1Ti" },
  service: {
    type: "LoadBalancer",
    management: false,
    loadBalancerSourceRanges: ["10.0.0.0/8"],
    sessionAffinity: "ClientIP",
  },
  networkPolicy: { dns: [] },
  backup: { enabled: true, existingClaim: "backups" },
};
const SECRET_KEYS = "definitions.json servicebus-keys.json tls.pem tls.key nats.pem login.pem login.key".split(" ");
const EMPTY_SECRET = {
  kind: "Secret",
  metadata: { name: "amqp" },
  data: Object.fromEntries(SECRET_KEYS.map((key) => [key, ""])),
};
const lacksHelm = missing("Helm (e2e/deployment/install.sh)", [helm, "version"]);
const read = (...path: string[]): string => readFileSync(join(...path), "utf8");

function runHelm(args: readonly string[], values: object): string {
  const file = join(temporaryFolder("values"), "values.json");
  writeFileSync(file, JSON.stringify({ ...REQUIRED, ...values }));
  return run(helm, [...args, CHART, "--values", file]);
}

describe.skipIf(lacksHelm)("the chart", () => {
  it.each([
    [0, 40],
    [120, 155],
    ["2m", 155],
    [{ configMapKeyRef: { name: "own", key: "timeout" } }, 935],
  ])("gives a gateway with the shutdown timeout %j a grace period of %i seconds", (timeout, seconds) => {
    const values = { mode: "cluster", gateway: { env: { AMQP_SHUTDOWN_TIMEOUT: timeout } } };
    const text = runHelm(["template", "--show-only=templates/gateway.yaml"], values);
    expect(text).toContain(`terminationGracePeriodSeconds: ${seconds}\n`);
  });

  it("is the source of the plain files: run deploy/helm/generate.sh", () => {
    const copy = temporaryFolder("deploy");
    cpSync(join(root, "deploy"), copy, { recursive: true });
    run("sh", [join(copy, "helm/generate.sh")], { env: { PATH: `${tools}${delimiter}${process.env.PATH}` } });
    const plain = ["kubernetes.yaml", "gateway.toml", "nats.conf"].map((name) => `production/${name}`);
    for (const file of [...plain, "helm/amqp/files/alerts.yml"])
      expect(read(root, "deploy", file)).toBe(read(copy, file));
  });

  it.each([
    ["there is no default password", { existingSecret: "" }],
    ["set image.repository", { image: {} }],
    ["replicaCount", { replicaCount: 3 }],
    ["the mode single has one pod", { gateway: { replicas: 2 } }],
    ["needs externalNats.urls", { mode: "external" }],
    ["needs gateway.env.AMQP_SYNC", { mode: "external", externalNats: { urls: ["nats://nats:4222"] } }],
    ["needs mode=external", { externalNats: { urls: ["nats://nats:4222"] } }],
    ["needs tls.enabled", { tls: { enabled: false, existingSecret: "tls" } }],
    ["set backup.existingClaim", { backup: { enabled: true } }],
    ["sets AMQP_OPS_PORT itself", { gateway: { env: { AMQP_OPS_PORT: 1 } } }],
    ["clients", { networkPolicy: { clients: [] } }],
  ])("refuses wrong values: %s", (text, values) => {
    expect(() => runHelm(["template", "amqp"], values)).toThrow(text);
  });

  const render = (values: object, ...flags: string[]) =>
    parseAllDocuments(runHelm(["template", "amqp", ...flags], values)).map((each) => each.toJS());
  const podsOf = (objects: ReturnType<typeof render>) =>
    objects.flatMap(({ spec }) => (spec?.jobTemplate?.spec ?? spec)?.template ?? []);

  it("gives every pod of the gateway's image the chart's version, unless a digest names the image", () => {
    const imagesWith = (image: object) =>
      new Set(
        podsOf(render({ image })).flatMap(({ spec }) => spec.containers.map((each: { image: string }) => each.image)),
      );
    const { appVersion } = parse(read(root, CHART, "Chart.yaml"));
    expect(imagesWith({ repository: "own" })).toEqual(new Set([`own:${appVersion}`]));
    expect(imagesWith({ repository: "own", digest: DIGEST })).toEqual(new Set([`own@${DIGEST}`]));
  });

  it.each([
    ["the same format", (own: string) => own, 0],
    ["a chart that names no format", () => "", 0],
    ["a later format", (own: string) => `${Number(own) + 1}`, 1],
  ])("decides about a rollback from %s before anything changes", (_, running, status) => {
    const RUNNING = running(render({}).find(({ data }) => data?.format).data.format);
    const hook = render({}).find(({ metadata }) => metadata.annotations?.["helm.sh/hook"] === "pre-rollback");
    const [program, ...args] = hook.spec.template.spec.containers[0].command;
    expect(spawnSync(program, args, { env: { PATH: process.env.PATH, RUNNING } })).toMatchObject({ status });
  });

  it("keeps every password in a Secret", () => {
    const parameters = [{ component: "shovel", value: { "src-uri": "amqp://ada:hunter2@old" } }];
    const env = { NATS_PASSWORD: "hunter2", AMQP_USER: "ada:hunter2" };
    const objects = render({ definitions: { parameters }, gateway: { env } });
    expect(JSON.stringify(objects)).not.toContain("hunter2");
    const pod = preparePod([...objects, EMPTY_SECRET], "amqp-gateway", 0);
    expect(pod.env).toMatchObject(env);
    expect(JSON.parse(read(pod.cwd, "definitions/2-values.json"))).toEqual({ parameters });
  });

  it("adds a gateway without changing a pod, and tells the running ones", () => {
    const [two, three] = [2, 3].map((replicas) => render({ mode: "cluster", gateway: { replicas } }));
    expect(podsOf(three ?? [])).toEqual(podsOf(two ?? []));
    const pod = preparePod([...(three ?? []), EMPTY_SECRET], "amqp-gateway", 0);
    expect(read(pod.cwd, pod.env.AMQP_EXPECTED_GATEWAYS_FILE ?? "")).toBe("3");
  });

  it("gives every pod the platform's values, and no user on OpenShift", () => {
    const objects = render(PLATFORM, "--api-versions", "security.openshift.io/v1");
    for (const { metadata } of objects)
      expect(metadata.labels).toMatchObject({ team: "mq", "app.kubernetes.io/instance": "amqp" });
    const pods = podsOf(objects);
    expect(pods).toHaveLength(5);
    for (const { metadata, spec } of pods) {
      expect(metadata.labels).toMatchObject({ team: "mq", tier: "data" });
      expect(spec).toMatchObject({
        priorityClassName: "system-cluster-critical",
        securityContext: { supplementalGroups: [7] },
      });
      expect(Object.keys(spec.securityContext)).not.toContain("runAsUser");
    }
    const servers = pods.filter(({ spec }) => spec.affinity?.nodeAffinity);
    expect(servers.map(({ spec }) => spec.topologySpreadConstraints[1].topologyKey)).toEqual(
      Array(2).fill("topology.kubernetes.io/zone"),
    );
    const named = (name: string, wanted: string) =>
      objects.find(({ kind, metadata }) => kind === wanted && metadata.name === name);
    expect(named("amqp", "Service").spec.ports).toEqual([expect.objectContaining({ port: 5671 })]);
    expect(named("amqp", "Service").spec.sessionAffinity).toBe("ClientIP");
    expect(named("nats", "ConfigMap").data["nats.conf"]).toContain("max_file: 2048GB");
    expect(named("amqp-gateway", "Deployment").spec.template.spec.containers[0].image).toBe(
      `registry.example/amqp-gateway@${DIGEST}`,
    );
  });

  it("gives the Prometheus Operator the alert rules, and one service with the metrics", () => {
    const values = { serviceMonitor: { enabled: true }, prometheusRule: { enabled: true } };
    const objects = parseAllDocuments(runHelm(["template", "amqp"], values)).map((each) => each.toJS());
    const specOf = (kind: string) => objects.find((each) => each.kind === kind).spec;
    expect(specOf("PrometheusRule")).toEqual(parse(read(root, "deploy/prometheus/alerts.yml")));
    const { selector, endpoints } = specOf("ServiceMonitor");
    const labels = Object.entries(selector.matchLabels);
    const selected = objects.filter(({ metadata }) => labels.every(([key, value]) => metadata.labels?.[key] === value));
    expect(selected).toMatchObject([{ kind: "Service", spec: { ports: [{ name: endpoints[0].port, port: 15692 }] } }]);
  });
});

describe.skipIf(lacksHelm)("in a namespace with the restricted pod standard", () => {
  let access: string[];
  let production: string;
  const kube = (args: readonly string[], input = ""): string => run(kubectl, [...access, ...args], { input });
  const secret = (name: string): string => join(production, "secrets", name);

  beforeAll(async () => {
    access = ["--kubeconfig", await startKubernetes(), "--namespace", "broker"];
    production = withSecrets();
    const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
    kube(
      ["create", "-f", "-"],
      JSON.stringify({ apiVersion: "v1", kind: "Namespace", metadata: { name: "broker", labels } }),
    );
    kube(["create", "serviceaccount", "default"]);
    kube(["create", "secret", "generic", "amqp", "--from-file", secret("")]);
    kube(["create", "secret", "tls", "issued", "--cert", secret("tls.pem"), "--key", secret("tls.key")]);
  });

  /** Installs or upgrades a release, has the API server admit each pod, and returns the namespace's objects. */
  function install(release: string, values: object): readonly Resource[] {
    // No controller runs the jobs of hooks.
    expect(runHelm([...access, "upgrade", "--install", "--no-hooks", release], values)).not.toMatch(/unknown field/);
    const objects: Resource[] = JSON.parse(kube(["get", "deploy,sts,cm,secret", "-o", "json"])).items;
    const items = objects.flatMap(({ metadata: { name }, spec }) => {
      const pod = spec?.template?.spec;
      if (pod === undefined) return [];
      const volumes = [...pod.volumes, { name: "data", persistentVolumeClaim: { claimName: "data" } }];
      return { apiVersion: "v1", kind: "Pod", metadata: { name }, spec: { ...pod, volumes } };
    });
    const admitted = kube(
      ["create", "--dry-run=server", "-f", "-"],
      JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    );
    expect(admitted).toContain(`pod/${release}-gateway created`);
    return objects;
  }

  async function start(
    pod: Pod,
    isTls: boolean,
    dataDir = join(pod.folder, "data"),
  ): Promise<[Gateway, ConfirmChannel]> {
    const ports = isTls
      ? ["--port", "none", "--tls-port", "0", "--management-tls-port", "0"]
      : ["--management-port", "0"];
    const gateway = await startGateway({
      program: ["env", "-C", pod.cwd, "sh", join(root, "deploy/docker/entrypoint.sh")],
      args: [...ports, "--host", "127.0.0.1", "--management-host", "127.0.0.1", "--ops-port", "0"],
      env: { ...pod.env, AMQP_QUEUE_TROUBLE_AFTER: "2" },
      dataDir,
    });
    await expect
      .poll(() => ask(opsPort(gateway), pod.container.readinessProbe.httpGet.path))
      .toMatchObject({ status: 200 });
    const open = (login: string) =>
      connect(isTls ? `amqps://${login}@localhost:${gateway.tlsPort}` : `amqp://${login}@127.0.0.1:${gateway.port}`, {
        ca: [read(secret("tls.pem"))],
      });
    await expect(open("guest:guest")).rejects.toThrow("403");
    const connection = await open(`admin:${JSON.parse(read(secret("definitions.json"))).users[0].password}`);
    connection.on("error", () => undefined);
    return [gateway, await connection.createConfirmChannel()];
  }

  it("accepts the plain manifests, whose pods find their generated files", () => {
    const apply = ["apply", "--dry-run=server", "--validate=strict"];
    expect(kube([...apply, "-f", "deploy/kubernetes/gateway.yaml"])).toContain("deployment.apps/amqp-gateway created");
    const { items } = JSON.parse(kube([...apply, "-k", production, "-o", "json"]));
    expect(read(preparePod(items, "nats", 0).cwd, "nats.conf")).toBe(read(production, "nats.conf"));
    expect(read(preparePod(items, "amqp-gateway", 0).cwd, "secrets/tls.key")).toBe(read(secret("tls.key")));
  });

  it("runs one pod with definitions, and keeps its messages through an upgrade", async () => {
    const queues = [
      { name: "app.{{ orders }}", vhost: "/", durable: true, arguments: { "x-message-ttl": 86_400_000 } },
    ];
    const values = { definitions: { queues }, tls: { enabled: false }, servicebus: { enabled: false } };
    const pod = preparePod(install("one", values), "one-gateway", 0);
    expect(readdirSync(join(pod.cwd, "secrets"))).toEqual(["definitions.json"]);
    const [first, publisher] = await start(pod, false);
    publisher.sendToQueue("app.{{ orders }}", Buffer.from("kept"), { persistent: true });
    await publisher.waitForConfirms();
    await first.stop();

    expect(() => install("one", { mode: "cluster" })).toThrow("this release has mode=single");
    // Argo CD applies the rendered objects.
    const rendered = runHelm(["template", "one", "--show-only", "templates/gateway-values.yaml"], { mode: "cluster" });
    expect(() => kube(["apply", "--dry-run=server", "-f", "-"], rendered)).toThrow("field is immutable");
    const env = {
      AMQP_STREAM_MAX_BYTES: 200_000_000,
      AMQP_AUTO_CREATE: true,
      FILE: { secretKeyRef: { name: "amqp", key: "tls.pem" } },
    };
    const next = preparePod(install("one", { tls: { existingSecret: "issued" }, gateway: { env } }), "one-gateway", 0);
    expect(next.env).toMatchObject({ AMQP_STREAM_MAX_BYTES: "200000000", FILE: read(secret("tls.pem")) });
    const [second, consumer] = await start(next, true, first.dataDir);
    expect(await consumer.get("app.{{ orders }}", { noAck: true })).toMatchObject({ content: Buffer.from("kept") });
    await second.stop();
  });

  it("runs gateways on its own NATS servers, and on existing ones", async () => {
    install("three", { mode: "cluster", persistence: { size: "12Gi" } });
    const secretKeys = { ca: "nats.pem", cert: "login.pem", key: "login.key" };
    const objects = install("more", {
      mode: "external",
      externalNats: { urls: ["tls://nats-1.nats:4222"], secretKeys },
      gateway: { env: { AMQP_SYNC: "always" } },
    });
    const ports = await freePorts(9);
    const portOf = (server: number, port: number): number => ports[3 * server + [4222, 6222, 8222].indexOf(port)] ?? 0;
    const prepare = (workload: string, index: number): Pod => {
      const pod = preparePod(objects, workload, index);
      const text = JSON.stringify(pod.env)
        .replace(/nats-(\d)\.nats:(\d+)/g, (_, server, port) => `localhost:${portOf(Number(server), Number(port))}`)
        .replace("0.0.0.0:6222", `127.0.0.1:${portOf(index, 6222)}`)
        .replace("/data", join(pod.folder, "data"));
      return { ...pod, env: JSON.parse(text) };
    };
    const probes = [0, 1, 2].map((index) => {
      const { container, cwd, env } = prepare("nats", index);
      expect(readdirSync(join(cwd, "secrets"))).toEqual(["login.pem", "nats.key", "nats.pem"]);
      const args = (container.command ?? []).slice(1).map((word) => word.replace("8222", `${portOf(index, 8222)}`));
      const address = ["--addr", "127.0.0.1", "--port", `${portOf(index, 4222)}`];
      own(spawn(process.env.NATS_SERVER_BIN ?? "nats-server", [...args, ...address], { cwd, env, stdio: "ignore" }));
      return () => ask(portOf(index, 8222), container.readinessProbe.httpGet.path);
    });
    for (const probe of probes) await expect.poll(probe).toMatchObject({ status: 200 });

    const pod = prepare("three-gateway", 0);
    expect(readdirSync(join(pod.cwd, "secrets"))).not.toContain("nats.key");
    const [first, publisher] = await start(pod, true);
    await publisher.assertQueue("orders");
    publisher.sendToQueue("orders", Buffer.from("shared"), { persistent: true });
    await publisher.waitForConfirms();
    const [second, consumer] = await start(prepare("more-gateway", 0), true);
    await expect.poll(() => consumer.get("orders", { noAck: true })).toMatchObject({ content: Buffer.from("shared") });
    // The kubelet updates the file when gateway.replicas changes.
    writeFileSync(join(pod.cwd, "scale/gateways"), "3");
    const isMissing = async (): Promise<boolean> =>
      (await scrape(opsPort(first))).has('amqp_trouble{kind="gateways-missing"}');
    await expect.poll(isMissing, { interval: 500 }).toBe(true);
    await Promise.all([first.stop(), second.stop()]);
  });

  it("replaces a NATS server only while the other two are ready", async () => {
    const values = { ...PLATFORM, nats: { ...WORKLOAD, name: "bus" } };
    install("roll", values);
    const rendered = runHelm(["template", "roll", "--show-only", "templates/nats-update.yaml"], values);
    const job = parseAllDocuments(rendered)
      .map((each) => each.toJS())
      .find(({ kind }) => kind === "Job");
    kube(["create", "--dry-run=server", "--validate=strict", "-f", "-"], JSON.stringify(job));
    expect(kube(["get", "statefulset/bus", "-o", "jsonpath={.spec.updateStrategy.type}"])).toBe("OnDelete");

    // The test plays the controllers and the kubelet.
    const setStatus = (object: string, status: object): string =>
      kube(["patch", object, "--subresource=status", "--type=merge", "-p", JSON.stringify({ status })]);
    const setReady = (name: string, isReady: boolean): string =>
      setStatus(`pod/${name}`, {
        phase: "Running",
        conditions: [{ type: "Ready", status: isReady ? "True" : "False", lastTransitionTime: "2020-01-01T00:00:00Z" }],
      });
    const setBudget = (disruptionsAllowed: number): string =>
      setStatus("pdb/bus", {
        observedGeneration: 1,
        disruptionsAllowed,
        currentHealthy: 2 + disruptionsAllowed,
        desiredHealthy: 2,
        disruptedPods: null,
      });
    const create = (name: string, revision: string, isReady: boolean): void => {
      const labels = { "app.kubernetes.io/name": "bus", "controller-revision-hash": revision };
      kube(
        ["create", "-f", "-"],
        JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name, labels }, spec: job.spec.template.spec }),
      );
      setReady(name, isReady);
    };
    const pods = (): string => kube(["get", "pods", "-o", "jsonpath={.items[*].metadata.name}"]);
    setStatus("statefulset/bus", { observedGeneration: 1, updateRevision: "new", replicas: 3 });
    setBudget(0);
    for (const name of ["bus-0", "bus-1", "bus-2"]) create(name, "old", name !== "bus-0");

    const folder = temporaryFolder("account");
    writeFileSync(join(folder, "token"), kube(["create", "token", job.spec.template.spec.serviceAccountName]));
    writeFileSync(join(folder, "namespace"), "broker");
    const { hostname, port } = new URL(kube(["config", "view", "-o", "jsonpath={.clusters[0].cluster.server}"]));
    const env = {
      ...{
        ACCOUNT_FOLDER: folder,
        STATEFUL_SET: "bus",
        KUBERNETES_SERVICE_HOST: hostname,
        KUBERNETES_SERVICE_PORT: port,
      },
      NODE_EXTRA_CA_CERTS: join(dirname(access[1] ?? ""), "certificates/apiserver.crt"),
    };
    const update = spawn(process.execPath, job.spec.template.spec.containers[0].command.slice(1), { env });
    own(update);
    let log = "";
    for (const output of [update.stdout, update.stderr]) output.on("data", (chunk) => (log += chunk));
    const logged = (text: string): Promise<void> => expect.poll(() => log).toContain(text);

    await logged("replacing bus-0");
    create("bus-0", "new", false);
    await logged("waiting until bus-0 is ready");
    setReady("bus-0", true);
    await logged("waiting for the disruption budget to release bus-2");
    expect(pods()).toBe("bus-0 bus-1 bus-2");
    for (const name of ["bus-2", "bus-1"]) {
      setBudget(1);
      await logged(`replacing ${name}`);
      expect(pods().split(" ")).toHaveLength(2);
      create(name, "new", true);
    }
    await expect.poll(() => update.exitCode).toBe(0);
  });
});

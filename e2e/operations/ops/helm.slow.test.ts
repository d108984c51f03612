// The Helm chart and the plain manifests, on an API server without nodes. The pods run as processes, on other addresses.
import { spawn } from "node:child_process";
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { type ConfirmChannel, connect } from "amqplib";
import { beforeAll, describe, expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { freePorts } from "../../harness/free-ports.ts";
import { type Gateway, startGateway } from "../../harness/gateway.ts";
import { own, temporaryFolder } from "../../harness/owned.ts";
import { missing } from "../../harness/script.ts";
import { ask, opsPort } from "./ops.ts";
import { type Pod, preparePod, type Resource } from "./pod.ts";
import { helm, kubectl, root, run, startKubernetes, tools, withSecrets } from "./tools.ts";

const CHART = "deploy/helm/amqp";
const REQUIRED = { image: { repository: "registry.example/amqp-gateway", tag: "1" }, existingSecret: "amqp" };
const lacksHelm = missing("Helm (e2e/operations/ops/install.sh)", [helm, "version"]);
const read = (...path: string[]): string => readFileSync(join(...path), "utf8");

function runHelm(args: readonly string[], values: object): string {
  const file = join(temporaryFolder("values"), "values.json");
  writeFileSync(file, JSON.stringify({ ...REQUIRED, ...values }));
  return run(helm, [...args, CHART, "--values", file]);
}

describe.skipIf(lacksHelm)("the chart", () => {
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
    ["needs mode=external", { externalNats: { urls: ["nats://nats:4222"] } }],
    ["needs tls.enabled", { tls: { enabled: false, existingSecret: "tls" } }],
    ["move the users", { definitions: { users: [{ name: "ada", password: "secret" }] } }],
    ["sets AMQP_OPS_PORT itself", { gateway: { env: { AMQP_OPS_PORT: 1 } } }],
    ["clients", { networkPolicy: { clients: [] } }],
  ])("refuses wrong values: %s", (text, values) => {
    expect(() => runHelm(["template", "amqp"], values)).toThrow(text);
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
    expect(runHelm([...access, "upgrade", "--install", release], values)).not.toMatch(/unknown field/);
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
      env: pod.env,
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
    await Promise.all([first.stop(), second.stop()]);
  });
});

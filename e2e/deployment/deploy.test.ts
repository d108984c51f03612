// The files in deploy/, and the documentation of them, name metrics, settings and ports that exist.
import { readFileSync } from "node:fs";
import { SETTINGS } from "@amqp/gateway";
import { connect } from "amqplib";
import { afterAll, describe, expect, it } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { startGateway } from "../harness/gateways/gateway.ts";
import { ask, opsPort } from "../harness/gateways/ops.ts";
import { releaseAll } from "../harness/owned.ts";
import { entityFile } from "../harness/servicebus/entity-file.ts";

afterAll(releaseAll);

const read = (path: string): string => readFileSync(new URL(`../../deploy/${path}`, import.meta.url), "utf8");

/** Every metric in a PromQL expression: labels and functions have other names. */
function metricsIn(texts: readonly string[]): Set<string> {
  return new Set(texts.flatMap((text) => text.match(/\b(?:amqp|process|nodejs)_\w+/g) ?? []));
}

interface Panel {
  readonly targets?: readonly { readonly expr: string }[];
}

const rules = (parse(read("prometheus/alerts.yml")) as { groups: { rules: { expr: string }[] }[] }).groups.flatMap(
  (group) => group.rules.map(({ expr }) => expr),
);
const dashboard = JSON.parse(read("grafana/amqp-gateway.json")) as { panels: readonly Panel[] };
const panels = dashboard.panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
const documented = read("../docs/reference/metrics.md");

describe("deploy/", () => {
  it("asks Prometheus for metrics that a gateway has", async () => {
    const env = { AMQP_SERVICEBUS_CONFIG: entityFile([{ Name: "orders" }]), AMQP_SERVICEBUS_ADMIN_PORT: "none" };
    const gateway = await startGateway({
      args: ["--ops-port", "0", "--stream-max-bytes", "100000000", "--max-replicated-queues", "9"],
      env,
    });
    const connection = await connect(gateway.url);
    const channel = await connection.createConfirmChannel();
    channel.on("error", () => undefined);
    // The stream is held by a queue, and an error is counted.
    await channel.assertQueue("held");
    channel.sendToQueue("held", Buffer.from("m"));
    await channel.waitForConfirms();
    await channel.checkQueue("missing").catch(() => undefined);
    // Of a histogram there are its name, and those of its samples.
    const names = async (): Promise<Set<string>> => {
      const pages = ["/metrics", "/metrics/per-object"].map((path) => ask(opsPort(gateway), path));
      const texts = (await Promise.all(pages)).map(({ text }) => text).join("\n");
      return new Set([...texts.matchAll(/^(?:# TYPE )?(\w+)/gm)].map(([, name = ""]) => name));
    };
    const wanted = metricsIn([...rules, ...panels, documented]);
    expect(wanted.size).toBeGreaterThan(20);
    const missing = async (): Promise<readonly string[]> => {
      const present = await names();
      return [...wanted].filter((name) => !present.has(name));
    };
    await expect.poll(missing).toEqual([]);
    await connection.close();
    await gateway.stop();
  });

  it("has an entry in the runbook for every alert", () => {
    const runbook = read("../docs/operators/runbook.md");
    const alerts = read("prometheus/alerts.yml").match(/(?<=alert: )\w+/g);
    expect(alerts?.filter((alert) => !runbook.includes(`\`${alert}\``))).toEqual([]);
  });

  it("sets settings that the gateway has", () => {
    const files = ["docker/Dockerfile", "docker/entrypoint.sh", "docker/compose.yaml", "kubernetes/gateway.yaml"];
    const texts = [...files, "systemd/amqp-gateway.service"].map(read).join("\n");
    const named = new Set(texts.match(/\b(?:AMQP|NATS)_[A-Z_]+/g));
    const known = new Set<string>(Object.values(SETTINGS).map(({ env }) => env));
    expect(named.size).toBeGreaterThan(8);
    expect([...named].filter((name) => !known.has(name))).toEqual([]);
  });

  it("states no sync for servers that it does not configure, and limits the storage of each deployment", () => {
    const manifest = read("kubernetes/gateway.yaml");
    expect(manifest).toContain('{ name: AMQP_SYNC, value: "" }');
    for (const text of [manifest, read("docker/compose.yaml")]) expect(text).toContain("AMQP_STREAM_MAX_BYTES");
    expect(read("production/nats.conf")).toMatch(/max_file: \d/);
  });

  it("lets NATS drop a failed machine within seconds, because that machine gets its share of calls until then", () => {
    expect(Number(/^ping_interval: "(\d+)s"$/m.exec(read("production/nats.conf"))?.[1])).toBeLessThanOrEqual(5);
  });

  it("stops NATS servers in lame duck mode, and waits for longer than that lasts", () => {
    const duration = Number(/^lame_duck_duration: (\d+)s$/m.exec(read("production/nats.conf"))?.[1]);
    for (const folder of ["production", "docker"]) {
      const { services } = parse(read(`${folder}/compose.yaml`), { merge: true });
      for (const name of ["nats-1", "nats-2", "nats-3"]) {
        expect(services[name].stop_signal).toBe("SIGUSR2");
        expect(Number.parseInt(services[name].stop_grace_period, 10)).toBeGreaterThan(duration);
      }
    }
    const objects = parseAllDocuments(read("production/kubernetes.yaml")).map((each) => each.toJS());
    const pod = objects.find(({ kind }) => kind === "StatefulSet").spec.template.spec;
    expect(pod.containers[0].lifecycle.preStop.exec.command).toEqual([
      pod.containers[0].command[0],
      "--signal",
      "ldm=1",
    ]);
    expect(pod.terminationGracePeriodSeconds).toBeGreaterThan(duration);
  });

  it.each(["production", "docker"])("builds the image of %s/compose.yaml once, and never pulls it", (folder) => {
    const { services } = parse(read(`${folder}/compose.yaml`), { merge: true });
    expect(Object.keys(services).filter((name) => services[name].build)).toEqual(["gateway-1"]);
    expect(services["gateway-2"]).toMatchObject({ image: services["gateway-1"].image, pull_policy: "never" });
  });

  it("has systemd start a gateway until there is a NATS server", () => {
    const unit = read("systemd/amqp-gateway.service");
    expect(unit).toMatch(/^Restart=always$/m);
    expect(unit).toMatch(/^\[Unit\]\n(?:[^[].*\n)*StartLimitIntervalSec=0\n/m);
  });

  it("gives Kubernetes objects that find each other", () => {
    const objects = parseAllDocuments(read("kubernetes/gateway.yaml")).map((each) => each.toJS() as Manifest);
    expect(objects.map(({ kind }) => kind)).toEqual(["Deployment", "Service", "PodDisruptionBudget", "NetworkPolicy"]);
    const [deployment, service, budget, policy] = objects;
    const template = deployment?.spec.template;
    const labels = template?.metadata.labels;
    expect(deployment?.spec.selector).toEqual({ matchLabels: labels });
    expect(service?.spec.selector).toEqual(labels);
    expect(budget?.spec.selector).toEqual({ matchLabels: labels });
    expect(policy?.spec.podSelector).toEqual({ matchLabels: labels });
    const [container] = template?.spec.containers ?? [];
    const ports = container?.ports.map(({ name }) => name);
    expect(ports).toContain(container?.livenessProbe.httpGet.port);
    expect(ports).toContain(container?.readinessProbe.httpGet.port);
    expect(ports).toContain(service?.spec.ports?.[0]?.targetPort);
  });
});

interface Probe {
  readonly httpGet: { readonly port: string };
}

interface Container {
  readonly ports: readonly { readonly name: string }[];
  readonly livenessProbe: Probe;
  readonly readinessProbe: Probe;
}

/** What this test reads of an object. */
interface Manifest {
  readonly kind: string;
  readonly spec: {
    readonly selector?: object;
    readonly podSelector?: object;
    readonly ports?: readonly { readonly targetPort: string }[];
    readonly template?: {
      readonly metadata: { readonly labels: object };
      readonly spec: { readonly containers: readonly Container[] };
    };
  };
}

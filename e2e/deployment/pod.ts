// Prepares a pod's files and variables as a kubelet would, so that its container can run as a plain process.
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { temporaryFolder } from "../harness/owned.ts";

interface Source {
  readonly name: string;
  readonly items?: readonly { key: string; path: string }[];
}

interface Sources {
  readonly configMap?: Source;
  readonly secret?: Source;
}

export interface Container {
  readonly workingDir: string;
  readonly command?: readonly string[];
  readonly env: readonly {
    name: string;
    value?: string;
    valueFrom?: { secretKeyRef?: { name: string; key: string } };
  }[];
  readonly volumeMounts: readonly { name: string; mountPath: string; subPath?: string }[];
  readonly readinessProbe: { httpGet: { path: string } };
}

/** The fields of Kubernetes objects that the tests read. */
export interface Resource {
  readonly kind: string;
  readonly metadata: { name: string };
  readonly data?: Readonly<Record<string, string>>;
  readonly spec?: {
    template?: {
      metadata: object;
      spec: { containers: [Container]; volumes: (Sources & { name: string; projected?: { sources: Sources[] } })[] };
    };
  };
}

export interface Pod {
  readonly container: Container;
  /** Stands for the container's root directory. */
  readonly folder: string;
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
}

export function preparePod(objects: readonly Resource[], workload: string, index: number): Pod {
  const spec = objects.find(({ metadata, spec }) => metadata.name === workload && spec?.template)?.spec?.template?.spec;
  if (spec === undefined) throw new Error(`there is no workload ${workload}`);
  const read = (kind: string, name: string | undefined, key: string): string => {
    const text = objects.find((each) => each.kind === kind && each.metadata.name === name)?.data?.[key];
    if (text === undefined) throw new Error(`the ${kind} ${name} has no key ${key}`);
    return kind === "Secret" ? Buffer.from(text, "base64").toString() : text;
  };
  const [container] = spec.containers;
  const folder = temporaryFolder("pod");
  for (const { name, mountPath, subPath } of container.volumeMounts) {
    const target = join(folder, mountPath);
    const volume = spec.volumes.find((each) => each.name === name);
    mkdirSync(subPath === undefined ? target : dirname(target), { recursive: true });
    if (subPath !== undefined) writeFileSync(target, read("ConfigMap", volume?.configMap?.name, subPath));
    else if (volume?.configMap !== undefined) {
      const { data = {} } = objects.find(({ metadata }) => metadata.name === volume.configMap?.name) ?? {};
      for (const [key, text] of Object.entries(data)) writeFileSync(join(target, key), text);
    }
    for (const { secret, configMap } of volume?.projected?.sources ?? []) {
      const source = secret ?? configMap;
      for (const { key, path } of source?.items ?? [])
        writeFileSync(join(target, path), read(secret ? "Secret" : "ConfigMap", source?.name, key));
    }
  }
  const variables = container.env.map(({ name, value, valueFrom }) => {
    const secret = valueFrom?.secretKeyRef;
    // The only other source is the pod's name.
    return [name, value ?? (secret ? read("Secret", secret.name, secret.key) : `${workload}-${index}`)];
  });
  return { container, folder, cwd: join(folder, container.workingDir), env: Object.fromEntries(variables) };
}

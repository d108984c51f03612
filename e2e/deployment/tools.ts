// Runs the deployment tools that install.sh provides.
import { spawn, spawnSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { cpSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { vi } from "vitest";
import { freePort } from "../harness/free-ports.ts";
import { own, temporaryFolder } from "../harness/owned.ts";
import { PATIENCE } from "../harness/patience.ts";

export const root: string = fileURLToPath(new URL("../..", import.meta.url));
export const tools: string = fileURLToPath(new URL(".packages/", import.meta.url));
export const promtool: string = join(tools, "promtool");
export const compose: string = join(tools, "docker-compose");
export const kubectl: string = join(tools, "kubectl");
export const helm: string = join(tools, "helm");

/** What a program says that succeeds; throws what it says otherwise. */
export function run(program: string, args: readonly string[], options: object = {}): string {
  const { status, stdout, stderr, error } = spawnSync(program, args, { cwd: root, encoding: "utf8", ...options });
  if (status !== 0) throw new Error(`${program} ${args.join(" ")}: ${error?.message ?? status}\n${stdout}\n${stderr}`);
  return `${stdout}${stderr}`;
}

/** A copy of deploy/production with its secrets. */
export function withSecrets(): string {
  const folder = temporaryFolder("production");
  cpSync(join(root, "deploy/production"), folder, { recursive: true, filter: (path) => basename(path) !== "secrets" });
  run("sh", [join(folder, "create-secrets.sh"), "localhost"]);
  return folder;
}

/** Starts an API server, without nodes that would run anything; returns the path of its kubeconfig. */
export async function startKubernetes(): Promise<string> {
  const folder = temporaryFolder("kubernetes");
  const start = (name: string, flags: Readonly<Record<string, string>>): void => {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    own(spawn(join(tools, name), args, { cwd: folder, stdio: "ignore" }));
  };
  const [clients, peers, secure] = [await freePort(), await freePort(), await freePort()];
  const [etcd, peer] = [`http://127.0.0.1:${clients}`, `http://127.0.0.1:${peers}`];
  start("etcd", {
    "data-dir": "etcd",
    "listen-client-urls": etcd,
    "advertise-client-urls": etcd,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
    "initial-cluster": `default=${peer}`,
  });
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  writeFileSync(join(folder, "key.pem"), privateKey.export({ type: "pkcs8", format: "pem" }));
  writeFileSync(join(folder, "tokens"), "token,admin,admin,system:masters\n");
  start("kube-apiserver", {
    "etcd-servers": etcd,
    "bind-address": "127.0.0.1",
    "secure-port": `${secure}`,
    "cert-dir": "certificates",
    "service-account-issuer": "https://kubernetes",
    "service-account-key-file": "key.pem",
    "service-account-signing-key-file": "key.pem",
    "service-cluster-ip-range": "10.0.0.0/24",
    "token-auth-file": "tokens",
    "authorization-mode": "RBAC",
  });
  const kubeconfig = join(folder, "kubeconfig");
  const access = {
    clusters: [{ name: "test", cluster: { server: `https://127.0.0.1:${secure}`, "insecure-skip-tls-verify": true } }],
    users: [{ name: "test", user: { token: "token" } }],
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    "current-context": "test",
  };
  writeFileSync(kubeconfig, JSON.stringify(access), { mode: 0o600 });
  const isReady = (): boolean =>
    spawnSync(kubectl, ["--kubeconfig", kubeconfig, "get", "--raw", "/readyz"]).status === 0;
  await vi.waitUntil(isReady, { interval: 500, timeout: PATIENCE });
  return kubeconfig;
}

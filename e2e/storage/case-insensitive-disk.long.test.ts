// A store on a file system that ignores case, as on macOS and Windows. exFAT has no hard links either.
import { execFileSync, spawnSync } from "node:child_process";
import { globSync, mkdirSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import amqplib from "amqplib";
import { expect, it, onTestFinished } from "vitest";
import { whyNoDisk } from "../harness/faults/power-cut.ts";
import { bootGateway } from "../harness/gateways/booted.ts";
import { temporaryFolder } from "../harness/owned.ts";

const IMAGE_BYTES = 256 * 1024 ** 2;
const canMount = process.getuid?.() === 0 && spawnSync("mount.exfat-fuse", ["-V"]).error === undefined;

function mountExfat(): string {
  const folder = temporaryFolder("exfat");
  const [image, mountPoint] = [join(folder, "image"), join(folder, "mount")];
  mkdirSync(mountPoint);
  writeFileSync(image, "");
  truncateSync(image, IMAGE_BYTES);
  execFileSync("mkfs.exfat", [image]);
  execFileSync("mount", ["-t", "exfat-fuse", "-o", "loop", image, mountPoint], { stdio: "ignore" });
  onTestFinished(() => void spawnSync("umount", ["--lazy", mountPoint]));
  return mountPoint;
}

it("refuses the second of two names that would share a folder", async ({ skip }) => {
  skip(!canMount && process.env.AMQP_CLIENTS_REQUIRED === undefined, "needs root, exfat-fuse and exfatprogs");
  const noDisk = await whyNoDisk();
  skip(noDisk !== undefined, noDisk);
  const env = { AMQP_PROFILE: "rabbitmq", AMQP_VHOSTS: "shop,Shop", AMQP_DEFAULT_QUEUE_TYPE: "quorum" };
  const dataDir = mountExfat();
  const gateway = await bootGateway({ dataDir, env });
  onTestFinished(() => gateway.stop());
  const open = async (vhost = "") => {
    const connection = (await amqplib.connect(`${gateway.url}/${vhost}`)).on("error", () => undefined);
    return (await connection.createConfirmChannel()).on("error", () => undefined);
  };
  const channel = await open();
  await channel.assertQueue("orders");
  channel.sendToQueue("orders", Buffer.from("kept"), { persistent: true });
  await channel.waitForConfirms();
  await expect((await open()).assertQueue("Orders")).rejects.toThrow(/406.*'Orders'.*differs only in case/);
  // A classic queue has no folder.
  await channel.assertQueue("ORDERS", { arguments: { "x-queue-type": "classic" } });
  await channel.deleteQueue("ORDERS");
  await channel.assertQueue("ORDERS", { arguments: { "x-queue-type": "classic" } });
  expect(globSync("**/AMQP/obs/*/meta.inf", { cwd: dataDir })).toEqual([expect.stringContaining("/orders/")]);
  expect(await channel.get("orders")).toMatchObject({ content: Buffer.from("kept") });
  await channel.deleteQueue("orders");
  await expect.poll(async () => (await open()).assertQueue("Orders")).toMatchObject({ messageCount: 0 });

  const racing = await Promise.allSettled(["jobs", "Jobs"].map(async (name) => (await open()).assertQueue(name)));
  expect(racing.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);

  const delay = async (vhost: string): Promise<void> => {
    const other = await open(vhost);
    await other.assertExchange("later", "x-delayed-message", { arguments: { "x-delayed-type": "fanout" } });
    other.publish("later", "", Buffer.from("x"), { headers: { "x-delay": 60_000 } });
    await other.waitForConfirms();
  };
  await delay("shop");
  await expect(delay("Shop")).rejects.toThrow(/406.*'AMQP_DELAY@Shop' differs only in case/);
});

// A data folder has one user, also among containers that cannot see each other's processes.

import { chownSync, closeSync, linkSync, mkdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fake } from "@amqp/harness/fake.ts";
import { temporaryFolder } from "@amqp/harness/owned.ts";
import { expect, it } from "vitest";
import { returnToOwner } from "../src/disk/ownership.ts";
import { claimFolder, hasRunningGateway, isServerOf, serverNameOf } from "../src/server/claim.ts";
import { identityOf } from "../src/server/identity.ts";
import { tryLock } from "../src/server/lock.ts";

const log = fake<Parameters<typeof claimFolder>[1]>({ warn() {} });

it.for([
  ["gateway.lock", "another gateway"],
  ["nats-server.lock", "the nats-server of a killed gateway"],
] as const)("a folder is refused while its %s is held", async ([file, holder], { skip }) => {
  const folder = temporaryFolder("claim");
  writeFileSync(join(folder, "gateway.pid"), JSON.stringify({ pid: process.pid, started: "in another container" }));
  const { fd = -1, unavailable } = tryLock(join(folder, file)) ?? {};
  try {
    if (unavailable !== undefined) skip(unavailable);
    await expect(claimFolder(folder, log)).rejects.toThrow(`in use by ${holder}`);
    expect(hasRunningGateway(folder)).toBe(file === "gateway.lock");
  } finally {
    closeSync(fd);
  }
  (await claimFolder(folder, log)).release();
});

it("a running gateway keeps its folder without a lock, and only its own server counts as that of the folder", async () => {
  const folder = temporaryFolder("claim");
  const names = [serverNameOf(folder), serverNameOf(temporaryFolder("other")), "amqp-gateway"];
  expect(names.map((name) => isServerOf(folder, name))).toEqual([true, false, false]);
  writeFileSync(join(folder, "gateway.pid"), JSON.stringify(identityOf(process.pid)));
  await expect(claimFolder(folder, log)).rejects.toThrow(`process id ${process.pid}`);
  expect(names.map((name) => isServerOf(folder, name))).toEqual([true, false, false]);
});

it.runIf(process.getuid?.() === 0)("root gives its files to the folder's owner, but none that a link leads to", () => {
  const [folder, outside] = [temporaryFolder("owned"), temporaryFolder("outside")];
  mkdirSync(join(folder, "store"));
  const files = [
    join(folder, "store/block"),
    join(folder, "foreign"),
    join(outside, "hard"),
    join(outside, "soft"),
  ] as const;
  for (const file of files) writeFileSync(file, "");
  chownSync(folder, 1000, 1000);
  chownSync(files[1], 1001, 1001);
  linkSync(files[2], join(folder, "hard"));
  symlinkSync(outside, join(folder, "soft"));
  returnToOwner(folder);
  expect([...files, outside].map((path) => statSync(path).uid)).toEqual([1000, 1001, 0, 0, 0]);
});

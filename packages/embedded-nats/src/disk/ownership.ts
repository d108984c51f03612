/** Keeps a data folder usable by its owner after root has run a command on it. */
import { lchownSync, lstatSync, statSync } from "node:fs";
import { join } from "node:path";
import { codeOf } from "@amqp/util";
import { listFolder } from "./layout.ts";

/** Gives root's files and folders in `folder` to the owner of `folder`. Follows no symbolic link within it. */
export function returnToOwner(folder: string): void {
  const owner = process.getuid?.() === 0 ? statSync(folder, { throwIfNoEntry: false }) : undefined;
  if (owner === undefined || owner.uid === 0) return;
  const visit = (path: string): void => {
    try {
      const stats = lstatSync(path);
      // A file with another link may also be outside the folder.
      if (stats.uid === 0 && (stats.isDirectory() || stats.nlink === 1)) lchownSync(path, owner.uid, owner.gid);
      if (stats.isDirectory()) for (const name of listFolder(path)) visit(join(path, name));
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw error;
    }
  };
  for (const name of listFolder(folder)) visit(join(folder, name));
}

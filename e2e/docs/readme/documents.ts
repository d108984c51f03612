/** The repository's documents and the code blocks in them, for the tests that run what they show. */
import { readdirSync, readFileSync } from "node:fs";
import { join, sep } from "node:path";
import { fileURLToPath } from "node:url";

export const root: string = fileURLToPath(new URL("../../..", import.meta.url));

const documentsIn = (folder: string, recursive = false): string[] =>
  readdirSync(join(root, folder), { recursive, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => join(folder, name).replaceAll(sep, "/"));

/** Paths relative to the repository. */
export const documents: readonly string[] = [...documentsIn("."), ...documentsIn("docs", true)];

export interface Block {
  readonly document: string;
  /** Where it begins. */
  readonly line: number;
  readonly language: string;
  readonly code: string;
}

export const blocks: readonly Block[] = documents.flatMap((document) => {
  const text = readFileSync(join(root, document), "utf8");
  return [...text.matchAll(/^```(\w*).*\n([\s\S]*?)^```/gm)].map(({ index, 1: language = "", 2: code = "" }) => ({
    document,
    line: text.slice(0, index).split("\n").length,
    language,
    code,
  }));
});

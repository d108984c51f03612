/** The guide stays short, and leaves the comparison of the profiles to one page. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { documents, root } from "./documents.ts";

const read = (page: string): string => readFileSync(join(root, page), "utf8");

const [, contents = ""] = /^## Guide$(.*?)^## /ms.exec(read("docs/README.md")) ?? [];
const guide = [...new Set([...contents.matchAll(/\]\(([^)#]+)/g)].map(([, page]) => `docs/${page}`))];
const manual = documents.filter((page) => /^docs\/(?!contributors)/.test(page));

/** Counts the words of text and code, without the generated tables. */
function countWords(pages: readonly string[]): number {
  const written = pages.map((page) => read(page).replace(/<!-- (\w+) -->.*?<!-- \/\1 -->/gs, "")).join("\n");
  return written.split(/\s+/).filter((word) => /\w/.test(word)).length;
}

test("the guide has at most 20,000 words, and the manual fewer than 40,000", () => {
  expect(guide).toContain("docs/users/first-steps.md");
  expect(countWords(guide)).toBeLessThanOrEqual(20_000);
  expect(countWords(manual)).toBeLessThan(40_000);
});

test("only one page of the guide describes the default profile", () => {
  const comparing = guide.filter((page) => /default profile|without the RabbitMQ profile/i.test(read(page)));
  expect(comparing).toEqual(["docs/users/features.md"]);
});

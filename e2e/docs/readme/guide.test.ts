/** The guide leaves the comparison of the profiles to one page. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { root } from "./documents.ts";

const read = (page: string): string => readFileSync(join(root, page), "utf8");

const [, contents = ""] = /^## Guide$(.*?)^## /ms.exec(read("docs/README.md")) ?? [];
const guide = [...new Set([...contents.matchAll(/\]\(([^)#]+)/g)].map(([, page]) => `docs/${page}`))];

test("only one page of the guide describes the default profile", () => {
  expect(guide).toContain("docs/users/first-steps.md");
  const comparing = guide.filter((page) => /default profile|without the RabbitMQ profile/i.test(read(page)));
  expect(comparing).toEqual(["docs/users/features.md"]);
});

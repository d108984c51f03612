/** Links between the repository's documents lead somewhere: the file exists, and so does the heading. */
import { existsSync, globSync, readFileSync, statSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { expect, test } from "vitest";
import { documents, root } from "./documents.ts";

/** Without code blocks, in which brackets and hashes mean something else. */
const readProse = (path: string): string => readFileSync(join(root, path), "utf8").replace(/^```[\s\S]*?^```/gmu, "");

/** The anchors of a document's headings, as GitHub makes them. */
function anchorsOf(path: string): string[] {
  return [...readProse(path).matchAll(/^#+ (.+)$/gmu)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

function isBroken(from: string, link: string): boolean {
  const [path = "", anchor] = link.split("#");
  const target = path === "" ? from : join(dirname(from), path);
  if (!existsSync(join(root, target))) return true;
  return anchor !== undefined && (statSync(join(root, target)).isDirectory() || !anchorsOf(target).includes(anchor));
}

test.each([...documents, ...globSync(["{apps,packages}/*/README.md", "{bench,e2e}/README.md"], { cwd: root })])(
  "the links of %s lead to a file and a heading",
  (path) => {
    const links = [...readProse(path).matchAll(/\]\(([^)\s]+)\)/gu)].map(([, link = ""]) => link);
    expect(links.filter((link) => !/^https?:/u.test(link) && isBroken(path, link))).toEqual([]);
  },
);

test("the pages that messages, comments and release notes name exist", () => {
  const files = globSync(["{apps,packages}/*/src/**/*.ts", "deploy/*/*.*", ".changeset/*.md"], { cwd: root });
  const pages = files.flatMap((file) => readFileSync(join(root, file), "utf8").match(/\bdocs\/[\w/-]+\.md/gu) ?? []);
  expect(pages).not.toEqual([]);
  expect(pages.filter((page) => !existsSync(join(root, page)))).toEqual([]);
});

test("the table of contents lists every page", () => {
  const linksOf = (page: string): string[] =>
    [...readProse(page).matchAll(/\]\(([^)#]+\.md)/gu)].map(([, link = ""]) => posix.join(posix.dirname(page), link));
  const listed = linksOf("docs/README.md");
  expect(documents.filter((page) => /^docs\/.+\//u.test(page) && !listed.includes(page))).toEqual([]);
});

test.each(globSync("{apps,packages}/*/README.md", { cwd: root }))("%s stands alone in an installation", (path) => {
  expect(readProse(path)).not.toContain("](../");
});

test("the README's speeds are rows of the manual's table", () => {
  const rows = /^## Speed$(.+?)^## /msu.exec(readProse("README.md"))?.[1]?.match(/^\|.+/gmu)?.slice(2) ?? [];
  expect(rows).not.toEqual([]);
  const manual = readProse("docs/operators/performance.md").replace(/ +/gu, " ");
  for (const row of rows) expect(manual).toContain(row);
});

/** Indents JSON without parsing its values, so that large numbers and repeated names are shown as they were sent. */

const TOKENS = /"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;
const MAX_INDENT_LEVELS = 24;

/** Indents JSON. Undefined if the text is not JSON. */
export function formatJson(text: string): string | undefined {
  try {
    JSON.parse(text.replace(/^\uFEFF/, ""));
  } catch {
    return undefined;
  }
  let depth = 0;
  const newLine = (change: number): string => {
    depth += change;
    return `\n${"  ".repeat(Math.min(depth, MAX_INDENT_LEVELS))}`;
  };
  const tokens = (text.match(TOKENS) ?? []).map((token) => {
    if (token === "{" || token === "[") return token + newLine(1);
    if (token === "}" || token === "]") return newLine(-1) + token;
    return token === "," ? `,${newLine(0)}` : token === ":" ? ": " : token;
  });
  return tokens.join("");
}

/** Reads the Erlang terms in RabbitMQ's configuration files. They can hold secrets, so an error names only the line. */

/** Atoms, numbers, strings and binaries are all texts. `fun module:name/1` is a tuple. */
export type Term = string | readonly Term[] | { readonly tuple: readonly Term[] } | ReadonlyMap<Term, Term>;

export interface Token {
  readonly text: string;
  readonly line: number;
}

const TOKEN = /\s+|%.*|"(?:[^"\\]|\\[\s\S])*"|'(?:[^'\\]|\\[\s\S])*'|\$\\?.|<<|>>|=>|#\{|[\w@]+|./g;
const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", s: " ", '"': '"', "'": "'", "\\": "\\" };

/** Without blanks and comments. Any text can be split. */
export function tokenize(source: string): Token[] {
  let line = 1;
  return (source.match(TOKEN) ?? []).flatMap((text) => {
    const token = { text, line };
    line += text.split("\n").length - 1;
    return /^[\s%]/.test(text) ? [] : token;
  });
}

/** Where the pair `{name, …}` of an application's section begins, or -1. */
export function findSetting(tokens: readonly Token[], application: string, name: string): number {
  const open: (string | undefined)[] = [];
  return tokens.findIndex(({ text }, at) => {
    if (text === "{") open.push(tokens[at + 1]?.text.replaceAll("'", ""));
    else if (text === "#{") open.push(undefined);
    else if (text === "}") open.pop();
    return open.length === 2 && open[0] === application && open[1] === name;
  });
}

export function pairOf(term: Term): readonly [string, Term] | undefined {
  const [name, value, third] = typeof term === "object" && "tuple" in term ? term.tuple : [];
  return typeof name === "string" && value !== undefined && third === undefined ? [name, value] : undefined;
}

export function isTexts(term: Term): term is readonly string[] {
  return Array.isArray(term) && term.every((each) => typeof each === "string");
}

/** Removes the term that begins at `start` from `tokens`, and returns it. @throws SyntaxError */
export function takeTerm(tokens: Token[], start: number): Term {
  let at = start;
  const invalid = (): Error => new SyntaxError(`invalid term at line ${(tokens[at] ?? tokens.at(-1))?.line}`);
  const skip = (text: string): boolean => {
    const isNext = tokens[at]?.text === text;
    if (isNext) at++;
    return isNext;
  };
  const expect = (text: string): void => {
    if (!skip(text)) throw invalid();
  };
  const items = <T>(end: string, item: () => T): T[] => {
    const found: T[] = [];
    while (!skip(end)) {
      found.push(item());
      // Erlang refuses a comma before the end, but RabbitMQ's TLS guide has one.
      if (tokens[at]?.text !== end) expect(",");
    }
    return found;
  };
  const word = (): string => {
    const text = tokens[at]?.text ?? "";
    if (!/^(\w|["'].)/s.test(text)) throw invalid();
    const content = (/^\w/.test(text) ? text : text.slice(1, -1)).replace(/\\(.)/gs, (_, escaped: string) => {
      const character = ESCAPES[escaped];
      if (character === undefined) throw invalid();
      return character;
    });
    at++;
    // Adjacent strings are one string.
    return text.startsWith('"') && tokens[at]?.text.startsWith('"') ? content + word() : content;
  };
  const segment = (): string => {
    if (!tokens[at]?.text.startsWith('"')) throw invalid();
    const text = word();
    if (skip("/")) expect("utf8");
    return text;
  };
  const pair = (): [Term, Term] => {
    const key = term();
    expect("=>");
    return [key, term()];
  };
  const term = (): Term => {
    if (skip("[")) return items("]", term);
    if (skip("{")) return { tuple: items("}", term) };
    if (skip("#{")) return new Map(items("}", pair));
    if (tokens[at]?.text === "fun") {
      const parts = [word(), word(), expect(":"), word(), expect("/"), word()];
      return { tuple: parts.filter((part) => typeof part === "string") };
    }
    return skip("<<") ? items(">>", segment).join("") : word();
  };
  const result = term();
  tokens.splice(start, at - start);
  return result;
}

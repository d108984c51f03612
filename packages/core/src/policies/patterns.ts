/**
 * Users' regular expressions: policies, permissions and searches. They run under a time limit, because one can
 * backtrack for years.
 */
import process from "node:process";
import { type Context, createContext, Script } from "node:vm";

const MATCH_TIMEOUT_MS = 100;
const RUN_TASK: Script = new Script("task()");
/** PCRE syntax that JavaScript would silently read as plain characters. */
const PCRE_ONLY = /(?<!\\)(?:\\\\)*\\[AZzQEGKRhHpP]|\[\[:\w+:\]/;

let context: Context | undefined;
let isTimed = false;

/** Compiles a policy's pattern. Undefined if the pattern is invalid or not supported. */
export function compilePattern(pattern: string): RegExp | undefined {
  if (PCRE_ONLY.test(pattern)) return undefined;
  const ignoresCase = pattern.startsWith("(?i)");
  try {
    return ignoresCase ? new RegExp(pattern.slice("(?i)".length), "i") : new RegExp(pattern);
  } catch {
    return undefined;
  }
}

export class PatternTooSlow extends Error {}

/** The index of the first pattern that matches, or -1. @throws PatternTooSlow */
export function firstMatch(patterns: readonly RegExp[], name: string): number {
  if (patterns.length === 0) return -1;
  const index = runInTime(() => patterns.findIndex((pattern) => pattern.test(name)));
  if (index === undefined) throw new PatternTooSlow(`a policy pattern takes too long to match '${name}'; simplify it`);
  return index;
}

/** The names that the pattern matches; undefined if that takes too long. */
export function allMatches(pattern: RegExp, names: readonly string[]): readonly string[] | undefined {
  return runInTime(() => names.filter((name) => pattern.test(name)));
}

/**
 * Runs a task without side effects, and returns undefined if it takes too long. Each time limit starts a thread, so the
 * matches within the task share its limit.
 */
export function runInTime<T>(task: () => T): T | undefined {
  if (isTimed) return task();
  context ??= createContext({});
  const before = process.cpuUsage();
  // The timeout is in wall-clock time, which also passes while this process gets no CPU.
  while (process.cpuUsage(before).user < MATCH_TIMEOUT_MS * 1_000) {
    try {
      isTimed = true;
      context.task = task;
      return RUN_TASK.runInContext(context, { timeout: MATCH_TIMEOUT_MS }) as T;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
    } finally {
      isTimed = false;
      context.task = undefined;
    }
  }
  return undefined;
}

/** Keeps counting what an open dialog's action would affect. */
import type { RefObject } from "preact";
import { useEffect, useState } from "preact/hooks";
import { failureOf } from "../api/live.ts";
import { Form } from "./fields.tsx";

/** A sentence, or a falsy value for one that does not apply. */
export type Line = string | false | undefined;

/** The first sentence is the count. The others name what depends on the object. */
export type Stake = readonly [count: string, ...others: Line[]];

/** Reads the present state from the gateway. */
export type CountStake = (form: Form) => Promise<Stake>;

const MIN_POLL_INTERVAL_MS = 1_000;
/** Some counts read thousands of messages, so the pause lasts this many times as long as the count. */
const PAUSE_RATIO = 4;
const TYPING_PAUSE_MS = 200;

/** The latest sentences; undefined until the first count has ended. A change of the form counts again. */
export function useStake(
  count: CountStake | undefined,
  form: RefObject<HTMLFormElement | null>,
): readonly string[] | undefined {
  const [lines, setLines] = useState<readonly string[]>();
  useEffect(() => {
    const element = form.current;
    if (count === undefined || element === null) return;
    let timer: ReturnType<typeof setTimeout> | undefined;
    let round = 0;
    const schedule = (delayMs: number): void => {
      clearTimeout(timer);
      timer = setTimeout(() => void ask(++round), delayMs);
    };
    const ask = async (own: number): Promise<void> => {
      const start = performance.now();
      const stake: readonly Line[] = await count(new Form(element)).catch((error) => [
        `The effect is unknown. ${failureOf(error)}`,
      ]);
      if (own !== round) return;
      setLines(stake.filter((line): line is string => Boolean(line)));
      schedule(Math.max(MIN_POLL_INTERVAL_MS, PAUSE_RATIO * (performance.now() - start)));
    };
    const recount = (): void => {
      round++;
      schedule(TYPING_PAUSE_MS);
    };
    schedule(0);
    element.addEventListener("input", recount);
    return () => {
      round++;
      clearTimeout(timer);
      element.removeEventListener("input", recount);
    };
  }, [count]);
  return lines;
}

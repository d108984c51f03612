/** Keeps counting what an open dialog's action would affect. */
import type { RefObject } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { failureOf } from "../api/live.ts";
import { Form } from "./fields.tsx";

/** A sentence, or a falsy value for one that does not apply. */
export type Line = string | false | undefined;

/** The first sentence is the count. The others name what depends on the object. */
export type Stake = readonly [count: string, ...others: Line[]];

/** Reads the present state from the gateway. A function that does not depend on the entries declares no parameter. */
export type CountStake = (form: Form) => Promise<Stake>;

const MIN_POLL_INTERVAL_MS = 1_000;
/** Some counts read thousands of messages, so the pause lasts this many times as long as the count. */
const PAUSE_RATIO = 4;
const TYPING_PAUSE_MS = 200;

interface Counted {
  /** The latest sentences; undefined until the first count has ended. */
  readonly lines?: readonly string[];
  /** False while the sentences are those of other entries, or of an earlier time at which the dialog was shown. */
  readonly isCurrent: boolean;
}

/** A change of the form counts again. */
export function useStake(count: CountStake | undefined, form: RefObject<HTMLFormElement | null>): Counted {
  const [counted, setCounted] = useState<Counted>({ isCurrent: false });
  useLayoutEffect(() => {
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
      setCounted({ lines: stake.filter((line): line is string => Boolean(line)), isCurrent: true });
      schedule(Math.max(MIN_POLL_INTERVAL_MS, PAUSE_RATIO * (performance.now() - start)));
    };
    const outdate = (): void => {
      round++;
      setCounted((last) => ({ ...last, isCurrent: false }));
    };
    const recount = (): void => {
      if (count.length === 0) return;
      outdate();
      schedule(TYPING_PAUSE_MS);
    };
    schedule(0);
    element.addEventListener("input", recount);
    return () => {
      outdate();
      clearTimeout(timer);
      element.removeEventListener("input", recount);
    };
  }, [count]);
  return counted;
}

/** Parses the value of a `--count` option. */
import { InvalidArgumentError } from "commander";

export function toCount(text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new InvalidArgumentError("use a whole number, 1 or more");
}

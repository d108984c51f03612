// Channels and handles are numbers that each side gives out for itself, up to the most that the other side takes.

/** Returns `wanted` if it is free in `taken` and not above `most`, and otherwise the lowest free number. */
export function freeNumber(taken: readonly unknown[], wanted: number, most: number): number {
  if (wanted <= most && taken[wanted] === undefined) return wanted;
  let free = 0;
  while (taken[free] !== undefined) free++;
  return free;
}

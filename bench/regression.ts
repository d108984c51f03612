// Judges a row of the comparison with a baseline. Two runs of the baseline show how much equal builds differ.

/** The medians of one scenario on one broker. */
export interface Figures {
  /** A rate, or a wait. */
  readonly value: number;
  /** Of the broker's processes in one round. */
  readonly cpuSeconds: number;
}

export interface Comparison {
  readonly own: Figures;
  readonly baseline: Figures;
  /** A second process of the baseline. */
  readonly control: Figures;
  /** A lower value is better. */
  readonly isWait: boolean;
}

/**
 * Describes each figure that is further behind the mean of the baseline's two runs than those differ from each other.
 */
export function findRegressions({ own, baseline, control, isWait }: Comparison): string[] {
  const percent = (ratio: number): string => `${Math.round(100 * (ratio - 1))} %`;
  const judge = (label: string, costOf: (figures: Figures) => number): string[] => {
    const costs = [costOf(baseline), costOf(control)] as const;
    const noise = Math.max(...costs) / Math.min(...costs);
    const ratio = costOf(own) / ((costs[0] + costs[1]) / 2);
    return ratio > noise ? [`${percent(ratio)} more ${label} (noise: ${percent(noise)})`] : [];
  };
  return [
    ...judge("time", ({ value }) => (isWait ? value : 1 / value)),
    ...judge("CPU time", ({ cpuSeconds }) => cpuSeconds),
  ];
}

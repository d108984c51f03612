/** Decorative line icons on a grid of 16 by 16. */
import type { JSX } from "preact";

const PATHS = {
  pulse: "M1 8h3l2-5 4 10 2-5h3",
  play: "M4 2.5v11L13 8z",
  queue: "M1.5 4h13v8h-13zM6 4v8M10 4v8",
  fork: "M1 8h5l4-5h5M6 8h9M6 8l4 5h5",
  envelope: "M1.5 3.5h13v9h-13zM2 4l6 5 6-5",
  bin: "M2 4h12M6 4V2h4v2M3.5 4l1 10h7l1-10",
  plug: "M6 1.5V5M10 1.5V5M3.5 5h9v2a4.5 4.5 0 0 1-9 0zM8 11.5V15",
  arrows: "M2 5h12l-3-3M14 11H2l3 3",
  sliders: "M2 4.5h12M2 11.5h12M5.5 2v5M10.5 9v5",
  forward: "M2 13V9a3 3 0 0 1 3-3h9M11 3l3 3-3 3",
  person: "M5 5a3 3 0 1 0 6 0 3 3 0 1 0-6 0M2.5 14.5c0-5 11-5 11 0",
  grid: "M2 2h12v12H2zM8 2v12M2 8h12",
  file: "M3 1.5h6l4 4v9H3zM9 2v4h4",
  disks: "M2 4c0-3 12-3 12 0v8c0 3-12 3-12 0zM2 4c0 3 12 3 12 0M2 8c0 3 12 3 12 0",
  tick: "M2 8.5l4 4 8-9",
  code: "M5 4L1 8l4 4M11 4l4 4-4 4",
  menu: "M2 3.5h12M2 8h12M2 12.5h12",
  warning: "M8 2l7 12H1zM8 6.5v3M8 11.7v.1",
} as const;

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { readonly name: IconName }): JSX.Element {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}

/** A text area turns every line break into a line feed. These functions keep it from changing unedited bytes. */

const LINE_BREAKS = /\r\n|\r|\n/g;

/** Gives an edited text the line breaks of the original, in their order. Further lines end as its last one does. */
export function withLineBreaksOf(original: string, edited: string): string {
  const breaks = original.match(LINE_BREAKS) ?? [];
  let at = 0;
  return edited.replace(LINE_BREAKS, () => breaks[at++] ?? breaks.at(-1) ?? "\n");
}

/** Whether the text has one kind of line break, and no other control character than the tab. */
export function fitsTextArea(text: string): boolean {
  return new Set(text.match(LINE_BREAKS)).size <= 1 && !/[^\P{Cc}\t\r\n]/u.test(text);
}

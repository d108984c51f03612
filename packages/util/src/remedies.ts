/** Refusals advise the gateway's variables. A process that takes its settings from elsewhere names its own instead. */

let reword: ((text: string) => string) | undefined;

/** Sets the wording for this whole process. */
export function rewordRemedies(change: (text: string) => string): void {
  reword = change;
}

/** Returns a refusal's text in this process's wording. */
export function reworded(text: string): string {
  return reword?.(text) ?? text;
}

/** The field of every search and filter. It reports its text without the spaces around it. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

interface SearchFieldProps {
  readonly label: string;
  readonly placeholder?: string | undefined;
  readonly title?: string;
  /** The present search. The field follows it, unless it differs only by the spaces that are being typed. */
  readonly value: string;
  readonly onSearch: (text: string) => void;
}

export function SearchField({ label, value, onSearch, ...attributes }: SearchFieldProps): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (input.current !== null && input.current.value.trim() !== value) input.current.value = value;
  }, [value]);
  return (
    <input
      {...attributes}
      ref={input}
      type="search"
      aria-label={label}
      autocomplete="off"
      spellcheck={false}
      onInput={({ currentTarget }) => onSearch(currentTarget.value.trim())}
    />
  );
}

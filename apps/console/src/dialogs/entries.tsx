/**
 * A form's editor for a table of values. A click adds a known key with a fitting field. `Form.object` reads the result.
 */
import type { JSX } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { useCapabilities } from "../api/capabilities.ts";
import { useDraft } from "./drafts.ts";
import type { Key, Keys, ValueType } from "./keys.ts";
import { withLineBreaksOf } from "./line-breaks.ts";
import { type Row, toRows } from "./rows.ts";

interface EntriesProps {
  readonly name: string;
  readonly label: string;
  readonly keys?: Keys;
  readonly value?: object | undefined;
  /** The noun for an entry that the user names, such as `header`. Without it, only the keys are offered. */
  readonly other?: string;
  /** The entries of `value` can be changed, but not removed. */
  readonly keepsEntries?: boolean;
  readonly onChange?: (rows: readonly Row[]) => void;
}

interface Entry extends Row {
  readonly id: number;
  readonly isNew?: true;
}

const FREE_TYPES: readonly ValueType[] = ["text", "number", "boolean", "JSON"];
let lastId = 0;

export function Entries({
  name,
  label,
  keys = {},
  value = {},
  other,
  keepsEntries = false,
  onChange,
}: EntriesProps): JSX.Element {
  const hasProfile = useCapabilities().policies;
  const fieldset = useRef<HTMLFieldSetElement>(null);
  const [draft, keep] = useDraft<Entry>(name);
  const [entries, setEntries] = useState<readonly Entry[]>(
    () =>
      draft?.map(({ isNew: _, ...entry }) => entry) ??
      toRows(value).map((row) => ({
        ...row,
        id: ++lastId,
        known: keys[row.name]?.type === row.type ? keys[row.name] : undefined,
      })),
  );
  useLayoutEffect(() => {
    keep(entries);
    onChange?.(entries);
  }, [entries]);
  // Adding or removing an entry changes the form as typing does.
  const setRows = (rows: readonly Entry[]): void => {
    setEntries(rows);
    fieldset.current?.dispatchEvent(new Event("input", { bubbles: true }));
  };
  const add = (name: string, known?: Key): void => {
    const text = known?.choices !== undefined || known?.type === "boolean" ? known.example : "";
    setRows([...entries, { name, type: known?.type ?? "text", text, id: ++lastId, known, isNew: true }]);
  };
  const remove = (entry: Entry): void => {
    setRows(entries.filter((each) => each !== entry));
    fieldset.current?.focus();
  };
  const offered = Object.entries(keys).filter(
    ([key, { needsProfile }]) => (hasProfile || !needsProfile) && !entries.some((entry) => entry.name === key),
  );
  return (
    <fieldset ref={fieldset} tabindex={-1}>
      <legend>{label}</legend>
      <input type="hidden" name={name} value={JSON.stringify(entries)} />
      {entries.map((entry) => (
        <EntryFields
          key={entry.id}
          entry={entry}
          noun={other ?? "entry"}
          change={(changes) =>
            setEntries((all) => all.map((each) => (each.id === entry.id ? { ...each, ...changes } : each)))
          }
          remove={keepsEntries && !entry.isNew ? undefined : () => remove(entry)}
        />
      ))}
      <div class="offers">
        {offered.map(([key, known]) => (
          <button type="button" key={key} title={key} aria-label={`Add ${known.label}`} onClick={() => add(key, known)}>
            {known.label}
          </button>
        ))}
        {other !== undefined && (
          <button type="button" onClick={() => add("")}>
            {Object.keys(keys).length === 0 ? "Add" : "Other"} {other}
          </button>
        )}
      </div>
    </fieldset>
  );
}

interface EntryProps {
  readonly entry: Entry;
  readonly noun: string;
  readonly change: (changes: Partial<Row>) => void;
  readonly remove: (() => void) | undefined;
}

function EntryFields({ entry: { name, type, text, known, isNew }, noun, change, remove }: EntryProps): JSX.Element {
  const id = useId();
  const element = useRef<HTMLDivElement>(null);
  // An input would drop the line breaks.
  const [first] = useState(text);
  const isMultiline = /[\r\n]/.test(first);
  useLayoutEffect(() => {
    if (isNew) element.current?.querySelector<HTMLElement>("input, select")?.focus();
  }, [isNew]);
  const title = known?.label ?? (name || `the new ${noun}`);
  const choices = type === "boolean" ? ["true", "false"] : known?.choices;
  const field = {
    id,
    value: text,
    "aria-label": known ? undefined : `Value of ${title}`,
    "aria-describedby": known && `${id}-hint`,
    onInput: ({ currentTarget }: { currentTarget: { value: string } }) =>
      change({ text: withLineBreaksOf(first, currentTarget.value), original: undefined }),
  };
  const typed = { autocomplete: "off", spellcheck: false };
  const changeType = (next: ValueType): void =>
    change({ type: next, original: undefined, ...(next === "boolean" && text !== "false" && { text: "true" }) });
  return (
    <div class="entry" ref={element}>
      {known ? (
        <label for={id}>{known.label}</label>
      ) : (
        <input
          {...typed}
          aria-label={`Name of the ${noun}`}
          placeholder="name"
          required={isNew}
          value={name}
          onInput={({ currentTarget }) => change({ name: currentTarget.value, hasTypedName: true })}
        />
      )}
      <div class="value">
        {choices !== undefined ? (
          <select {...field}>
            {[...new Set([...choices, text])].map((each) => (
              <option key={each}>{each}</option>
            ))}
          </select>
        ) : isMultiline ? (
          <textarea {...field} {...typed} rows={3} />
        ) : (
          <input
            {...field}
            {...typed}
            type={(type === "time" ? "datetime-local" : "text") as "text"}
            required={type !== "text"}
            placeholder={known ? `e.g. ${known.example}` : "value"}
          />
        )}
        {!known && (
          <select
            aria-label={`Type of ${title}`}
            value={type}
            onInput={({ currentTarget }) => changeType(currentTarget.value as ValueType)}
          >
            {FREE_TYPES.map((each) => (
              <option key={each}>{each}</option>
            ))}
          </select>
        )}
        {remove && (
          <button type="button" aria-label={`Remove ${title}`} onClick={remove}>
            ×
          </button>
        )}
      </div>
      {known && (
        <small id={`${id}-hint`}>
          <code>{name}</code>
          {known.hint && ` · ${known.hint}`}
        </small>
      )}
    </div>
  );
}

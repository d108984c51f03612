/** The fields of dialogs, and the reading of what was entered. */
import type { ComponentChildren, JSX } from "preact";
import { useId } from "preact/hooks";
import { fromRows, toNumber } from "./rows.ts";

export class Form {
  readonly #data: FormData;

  /** Trims what was typed into a line of text, because a pasted name often has a space at its end. */
  constructor(form: HTMLFormElement) {
    this.#data = new FormData(form);
    for (const { name, value, defaultValue } of form.querySelectorAll<HTMLInputElement>(
      "input[type=text][name]:enabled",
    ))
      if (value !== defaultValue) this.#data.set(name, value.trim());
  }

  text(name: string): string {
    return String(this.#data.get(name) ?? "");
  }

  /** Undefined for an empty field. @throws Error */
  number(name: string): number | undefined {
    return this.text(name) === "" ? undefined : toNumber(name, this.text(name));
  }

  flag(name: string): boolean {
    return this.#data.has(name);
  }

  file(name: string): Blob {
    return this.#data.get(name) as Blob;
  }

  /** The checked values of {@link Checks}. */
  list(name: string): string[] {
    return this.#data.getAll(name).map(String);
  }

  /** The value of `Entries`. @throws Error */
  object(name: string): Record<string, unknown> {
    return fromRows(JSON.parse(this.text(name)));
  }
}

interface FieldProps {
  readonly name: string;
  readonly label: string;
  readonly value?: string | undefined;
  readonly hint?: string | undefined;
  readonly isRequired?: boolean;
  readonly isFixed?: boolean;
  readonly type?: "text" | "password" | "number" | "file";
  /** The lowest and the highest number. */
  readonly range?: readonly [min: number, max?: number];
  /** Makes it a text area of this many lines. */
  readonly rows?: number;
  /** Makes it a choice. */
  readonly options?: readonly string[];
  readonly onChoice?: (option: string) => void;
}

export function Field(props: FieldProps): JSX.Element {
  const { name, label, value, hint, isRequired = false, isFixed = false, type = "text", rows, options } = props;
  const id = useId();
  const common = { id, name, required: isRequired, "aria-describedby": hint && `${id}-hint` };
  const typed = { ...common, defaultValue: value, readOnly: isFixed, autocomplete: "off", spellcheck: false };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {options !== undefined ? (
        <select {...common} onChange={({ currentTarget }) => props.onChoice?.(currentTarget.value)}>
          {[...new Set([value ?? [], options].flat())].map((option) => (
            <option key={option} value={option}>
              {option}
            </option>
          ))}
        </select>
      ) : rows === undefined ? (
        <input
          {...typed}
          {...(isRequired && !isFixed && type === "text" && { pattern: ".*\\S.*", title: "Enter more than spaces." })}
          type={type as "text"}
          min={props.range?.[0]}
          max={props.range?.[1]}
        />
      ) : (
        <textarea {...typed} rows={rows} />
      )}
      {hint !== undefined && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

/** Fields that apply to one choice. While another is chosen they keep what was typed, but are not submitted. */
export function Variant({ isChosen, children }: { isChosen: boolean; children: ComponentChildren }): JSX.Element {
  return (
    <fieldset class="variant" hidden={!isChosen} disabled={!isChosen}>
      {children}
    </fieldset>
  );
}

export function Check({ name, label, isOn = false }: { name: string; label: string; isOn?: boolean }): JSX.Element {
  return (
    <label class="check">
      <input type="checkbox" name={name} defaultChecked={isOn} /> {label}
    </label>
  );
}

interface ChecksProps {
  readonly name: string;
  readonly label: string;
  /** Each value with its meaning. */
  readonly options: ReadonlyMap<string, string>;
  /** The checked values. Values that are not among the options are shown too. */
  readonly checked: readonly string[];
}

export function Checks({ name, label, options, checked }: ChecksProps): JSX.Element {
  return (
    <fieldset>
      <legend>{label}</legend>
      {[...new Set([...options.keys(), ...checked])].map((value) => (
        <label class="check" key={value}>
          <input type="checkbox" name={name} value={value} defaultChecked={checked.includes(value)} />
          <span>
            {value} <small>{options.get(value) ?? "has no effect"}</small>
          </span>
        </label>
      ))}
    </fieldset>
  );
}

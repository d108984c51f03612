/** The fields of dialogs, and the reading of what was entered. */
import type { JSX } from "preact";
import { useId } from "preact/hooks";

export class Form {
  readonly #data: FormData;

  constructor(data: FormData) {
    this.#data = data;
  }

  text(name: string): string {
    return String(this.#data.get(name) ?? "");
  }

  flag(name: string): boolean {
    return this.#data.has(name);
  }

  file(name: string): Blob {
    return this.#data.get(name) as Blob;
  }

  /** An empty field is an empty object. */
  object(name: string): Record<string, unknown> {
    return parseObject(this.text(name), name);
  }
}

const STRINGS_AND_NUMBERS = /"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g;

/** @throws Error */
function parseObject(text: string, what: string): Record<string, unknown> {
  let value: unknown;
  try {
    value = JSON.parse(text.trim() || "{}");
  } catch (error) {
    throw new Error(`Invalid JSON in the ${what}: ${(error as Error).message}`);
  }
  const rounded = text
    .match(STRINGS_AND_NUMBERS)
    ?.find((token) => /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)));
  if (rounded !== undefined)
    throw new Error(`${rounded} in the ${what} would be rounded: put it in quotes, or use a smaller number.`);
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return { ...value };
  throw new Error(`The ${what} must be a JSON object, such as {"name": "value"}.`);
}

interface FieldProps {
  readonly name: string;
  readonly label: string;
  readonly value?: string | undefined;
  readonly hint?: string | undefined;
  readonly isRequired?: boolean;
  readonly isFixed?: boolean;
  readonly type?: "text" | "password" | "number" | "file";
  /** Makes it a text area of this many lines. */
  readonly rows?: number;
  /** Makes it a choice. */
  readonly options?: readonly string[];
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
        <select {...common}>
          {[...new Set([value ?? [], options].flat())].map((option) => (
            <option key={option} value={option}>
              {option}
            </option>
          ))}
        </select>
      ) : rows === undefined ? (
        <input {...typed} type={type as "text"} />
      ) : (
        <textarea {...typed} rows={rows} />
      )}
      {hint !== undefined && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function Check({ name, label, isOn = false }: { name: string; label: string; isOn?: boolean }): JSX.Element {
  return (
    <label class="check">
      <input type="checkbox" name={name} defaultChecked={isOn} /> {label}
    </label>
  );
}

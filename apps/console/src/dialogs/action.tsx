/** Actions: a button opens a dialog that says what will happen, and nothing changes until it is submitted. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { send } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { failureOf, refresh } from "../api/live.ts";
import { Trouble } from "../components/table.tsx";
import { Form } from "./fields.tsx";

export interface Running {
  /** Aborted when the user stops the action. */
  readonly signal: AbortSignal;
  /** Shows a progress bar, which is indeterminate without a fraction. */
  readonly progress: (text: string, fraction?: number) => void;
}

export interface Dialog {
  readonly title: string;
  /** The text of the button that submits it. */
  readonly verb: string;
  readonly isDestructive?: boolean;
  readonly children?: ComponentChildren;
  /** Resolves to the sentence that tells the result. */
  readonly run: (form: Form, running: Running) => Promise<string>;
  /** Where the page goes after a success. */
  readonly next?: string;
}

interface ActionProps extends Dialog {
  readonly label: string;
  readonly isPrimary?: boolean;
  /** A fuller name, where many rows have the same label. */
  readonly name?: string;
  /** The user needs this tag, or `administrator`. */
  readonly tag?: string;
}

/** Returns the `run` of a dialog that sends one DELETE request. */
export function deleting(path: string, result: string): Dialog["run"] {
  return () => send("DELETE", path).then(() => result);
}

let open: (dialog: Dialog) => void = () => undefined;

/** Absent on a read-only page. */
export function Action({ label, name, tag, isPrimary, ...dialog }: ActionProps): JSX.Element | null {
  const { read_only: isReadOnly, tags } = useCapabilities();
  if (isReadOnly || (tag !== undefined && !tags.includes(tag) && !tags.includes("administrator"))) return null;
  return (
    <button
      type="button"
      class={dialog.isDestructive ? "danger" : isPrimary ? "primary" : undefined}
      aria-label={name}
      onClick={() => open(dialog)}
    >
      {label}
    </button>
  );
}

const currentView = (): string => location.hash.replace(/\?.*/s, "");

/** Holds the open dialog outside the views, whose rows come and go while it runs. */
export function Dialogs(): JSX.Element {
  const [dialog, setDialog] = useState<Dialog>();
  const [notice, setNotice] = useState<string>();
  const noticeView = useRef("");
  open = (next) => {
    setNotice(undefined);
    setDialog(next);
  };
  const close = (result?: string): void => {
    setDialog(undefined);
    setNotice(result);
    noticeView.current = currentView();
  };
  useEffect(() => {
    const dismiss = (): void => {
      if (noticeView.current !== currentView()) setNotice(undefined);
    };
    addEventListener("hashchange", dismiss);
    return () => removeEventListener("hashchange", dismiss);
  }, []);
  return (
    <>
      {dialog !== undefined && <OpenDialog dialog={dialog} close={close} />}
      <div class="notices" aria-live="polite">
        {notice !== undefined && (
          <p class="notice">
            <span>{notice}</span>
            <button type="button" onClick={() => setNotice(undefined)}>
              Dismiss
            </button>
          </p>
        )}
      </div>
    </>
  );
}

function OpenDialog({ dialog, close }: { dialog: Dialog; close: (result?: string) => void }): JSX.Element {
  const { title, verb, isDestructive = false, children, run, next } = dialog;
  const element = useRef<HTMLDialogElement>(null);
  const ending = useRef(new AbortController());
  const result = useRef<string | undefined>(undefined);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string>();
  const [progress, setProgress] = useState<readonly [text: string, fraction: number | undefined]>();
  useEffect(() => {
    element.current?.showModal();
    return () => ending.current.abort();
  }, []);

  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const form = new Form(new FormData(event.currentTarget as HTMLFormElement));
    setBusy(true);
    setError(undefined);
    try {
      const running: Running = { signal: ending.current.signal, progress: (text, part) => setProgress([text, part]) };
      result.current = await run(form, running);
      element.current?.close();
      if (next !== undefined) location.hash = next;
    } catch (failure) {
      setError(failureOf(failure));
    }
    setBusy(false);
    setProgress(undefined);
    if (next === undefined) refresh();
  };
  const stopped =
    isBusy && progress !== undefined ? `Stopped. ${progress[0]}. One more batch may still complete.` : undefined;

  return (
    <dialog ref={element} aria-labelledby="dialog-title" onClose={() => close(result.current ?? stopped)}>
      <form onSubmit={(event) => void submit(event)}>
        <h2 id="dialog-title">{title}</h2>
        {children}
        {progress !== undefined && (
          <p>
            {progress[0]}
            <progress
              key={progress[1] === undefined}
              aria-label="Progress"
              {...(progress[1] !== undefined && { value: progress[1] })}
            />
          </p>
        )}
        <div class="footer">
          <Trouble error={error} />
          <div class="actions end">
            <button type="button" onClick={() => element.current?.close()}>
              {progress === undefined ? "Cancel" : "Stop"}
            </button>
            <button type="submit" class={isDestructive ? "primary danger" : "primary"} disabled={isBusy}>
              {verb}
            </button>
          </div>
        </div>
      </form>
    </dialog>
  );
}

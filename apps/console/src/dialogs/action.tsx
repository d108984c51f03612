/** Actions: a button opens a dialog that says what will happen, and nothing changes until it is submitted. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Unavailable } from "../api/api.ts";
import { isPermitted, type Need, useCapabilities } from "../api/capabilities.ts";
import { failureOf, refresh } from "../api/live.ts";
import { Trouble } from "../components/table.tsx";
import { type CountStake, useStake } from "./at-stake.ts";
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
  /** Only `Confirm` sets this and `stake`. */
  readonly isDestructive?: boolean;
  readonly stake?: CountStake;
  readonly children?: ComponentChildren;
  /** Resolves to the sentence that tells the result. */
  readonly run: (form: Form, running: Running) => Promise<string>;
  /** Where the page goes after a success. */
  readonly next?: string;
}

export interface ActionProps extends Dialog {
  readonly label: string;
  readonly isPrimary?: boolean;
  /** A fuller name, where many rows have the same label. */
  readonly name?: string;
  /** The user needs this tag, or `administrator`. */
  readonly tag?: string;
  /** The user needs all of these rights. */
  readonly needs?: readonly Need[];
}

let open: (dialog: Dialog) => void = () => undefined;

/** An action that only adds something. One that deletes, moves or replaces is a `Confirm`. */
export function Action(props: Omit<ActionProps, "isDestructive" | "stake">): JSX.Element | null {
  return <DialogButton {...props} />;
}

/** Absent on a read-only page, and for a user who lacks the tag or the right. */
export function DialogButton({ label, name, tag, needs, isPrimary, ...dialog }: ActionProps): JSX.Element | null {
  const capabilities = useCapabilities();
  const { read_only: isReadOnly, tags } = capabilities;
  if (isReadOnly || (tag !== undefined && !tags.includes(tag) && !tags.includes("administrator"))) return null;
  if (needs?.some((need) => !isPermitted(capabilities, need))) return null;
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

/** A dialog belongs to the address at which it was opened. */
interface Opened {
  readonly dialog: Dialog;
  readonly address: string;
  readonly id: number;
  /** The page has left the dialog's address, and the dialog waits unseen with what was typed. */
  readonly isParked: boolean;
}

let lastId = 0;

/** Holds the open dialog and the parked ones outside the views, whose rows come and go while one runs. */
export function Dialogs(): JSX.Element {
  const [opened, setOpened] = useState<readonly Opened[]>([]);
  const [notice, setNotice] = useState<string>();
  const noticeView = useRef("");
  open = (dialog) => {
    setNotice(undefined);
    const next = { dialog, address: location.hash, id: ++lastId, isParked: false };
    setOpened((all) => [...all.filter(({ isParked }) => isParked), next]);
  };
  const close = (id: number): void => setOpened((all) => all.filter((each) => each.id !== id));
  const setParked = (id: number, isParked: boolean): void =>
    setOpened((all) => all.map((each) => (each.id === id ? { ...each, isParked } : each)));
  const report = (result: string): void => {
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
      {opened.map((each) => (
        <OpenDialog
          key={each.id}
          {...each}
          setParked={(isParked) => setParked(each.id, isParked)}
          close={() => close(each.id)}
          report={report}
        />
      ))}
      <div class="notices" aria-live="polite">
        {opened
          .filter(({ isParked }) => isParked)
          .map(({ id, dialog, address }) => (
            <p key={id} class="notice">
              <span>
                “{dialog.title}” was not submitted. <a href={address || "#"}>Return to your entries</a>
              </span>
              <button type="button" onClick={() => close(id)}>
                Discard
              </button>
            </p>
          ))}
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

interface OpenDialogProps extends Opened {
  readonly setParked: (isParked: boolean) => void;
  readonly close: () => void;
  readonly report: (result: string) => void;
}

/** Closing it stops an action that shows progress. Any other submitted action goes on, and still reports its result. */
function OpenDialog({ dialog, address, isParked, setParked, close, report }: OpenDialogProps): JSX.Element {
  const { title, verb, isDestructive = false, children, run, next } = dialog;
  const titleId = useId();
  const element = useRef<HTMLDialogElement>(null);
  const ending = useRef(new AbortController());
  const result = useRef<string | undefined>(undefined);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string>();
  const [progress, setProgress] = useState<readonly [text: string, fraction: number | undefined]>();
  const [isEdited, setEdited] = useState(false);
  const [hasEscaped, setEscaped] = useState(false);
  const formElement = useRef<HTMLFormElement>(null);
  const cancelButton = useRef<HTMLButtonElement>(null);
  const lines = useStake(isBusy || isParked ? undefined : dialog.stake, formElement);
  const hasUnsaved = isEdited && !isBusy;
  useEffect(() => () => ending.current.abort(), []);
  useLayoutEffect(() => (isParked ? element.current?.close() : element.current?.showModal()), [isParked]);
  useLayoutEffect(() => {
    const follow = (): void => {
      if (hasUnsaved) setParked(location.hash !== address);
      else if (location.hash !== address) element.current?.close();
    };
    const keepEntries = (event: KeyboardEvent): void => {
      if (event.key !== "Escape" || !hasUnsaved || isParked) return;
      event.preventDefault();
      setEscaped(true);
      cancelButton.current?.focus();
    };
    const askBeforeLeaving = (event: BeforeUnloadEvent): void => {
      if (hasUnsaved) event.preventDefault();
    };
    addEventListener("hashchange", follow);
    addEventListener("keydown", keepEntries);
    addEventListener("beforeunload", askBeforeLeaving);
    return () => {
      removeEventListener("hashchange", follow);
      removeEventListener("keydown", keepEntries);
      removeEventListener("beforeunload", askBeforeLeaving);
    };
  }, [hasUnsaved, isParked]);

  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const form = new Form(event.currentTarget as HTMLFormElement);
    setBusy(true);
    setError(undefined);
    const { signal } = ending.current;
    const view = currentView();
    let isStoppable = false;
    const onProgress: Running["progress"] = (text, fraction) => {
      isStoppable = true;
      setProgress([text, fraction]);
    };
    try {
      result.current = await run(form, { signal, progress: onProgress });
      setEdited(false);
      element.current?.close();
      if (next !== undefined && view === currentView()) location.hash = next;
      if (signal.aborted) report(result.current);
    } catch (failure) {
      if (!signal.aborted) setError(failureOf(failure));
      // Without an answer, the action may have succeeded.
      else if (!isStoppable) report(`${verb}${failure instanceof Unavailable ? "" : " failed"}: ${failureOf(failure)}`);
    }
    setBusy(false);
    setProgress(undefined);
    if (next === undefined || signal.aborted) refresh();
  };
  const onClose = (): void => {
    // The event of parking can arrive after the dialog has returned.
    if (isParked || element.current?.open) return;
    ending.current.abort();
    close();
    if (result.current !== undefined) report(result.current);
    else if (progress !== undefined)
      report(`Stopped. The gateway's last report was “${progress[0]}”. It may have done more since: check the counts.`);
    else if (isBusy) report("The request was already sent. Waiting for its result…");
  };

  return (
    <dialog ref={element} aria-labelledby={titleId} onClose={onClose}>
      <form ref={formElement} onSubmit={(event) => void submit(event)} onInput={() => setEdited(true)}>
        <h2 id={titleId}>{title}</h2>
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
          {dialog.stake !== undefined && !isBusy && (
            <div class="stake" aria-live="polite">
              {(lines ?? ["Counting…"]).map((line) => (
                <p key={line}>{line}</p>
              ))}
            </div>
          )}
          {hasEscaped && hasUnsaved && <p role="status">Discard your entries? Choose Cancel to do so.</p>}
          <Trouble error={error} />
          <div class="actions end">
            <button type="button" ref={cancelButton} onClick={() => element.current?.close()}>
              {progress !== undefined ? "Stop" : isBusy ? "Hide" : "Cancel"}
            </button>
            <button
              type="submit"
              class={isDestructive ? "primary danger" : "primary"}
              disabled={isBusy || (dialog.stake !== undefined && lines === undefined)}
            >
              {verb}
            </button>
          </div>
        </div>
      </form>
    </dialog>
  );
}

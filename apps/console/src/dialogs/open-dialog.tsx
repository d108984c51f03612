/** One dialog from its opening to its result. While its user is away, it waits unseen with what was typed. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Capabilities, NotLoggedIn, Unavailable } from "../api/api.ts";
import { CapabilitiesContext } from "../api/capabilities.ts";
import { failureOf, refresh } from "../api/live.ts";
import { Trouble } from "../components/table.tsx";
import { type CountStake, useStake } from "./at-stake.ts";
import { hasDrafts } from "./drafts.ts";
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

export const currentView = (): string => location.hash.replace(/\?.*/s, "");

/** A dialog belongs to the address at which it was opened. */
export interface Opened {
  readonly dialog: Dialog;
  readonly capabilities: Capabilities;
  readonly address: string;
  readonly id: number;
  /** The page has left the dialog's address, or its login has ended. */
  readonly isParked: boolean;
}

/** The ids of the dialogs, of any user, into which something was typed. */
const edited: Set<number> = new Set();

/** Whether leaving the page would lose typed text. */
export function hasEntries(): boolean {
  return edited.size > 0 || hasDrafts();
}

interface OpenDialogProps extends Opened {
  readonly isLoggedIn: boolean;
  readonly setParked: (isParked: boolean) => void;
  readonly close: () => void;
  readonly report: (result: string) => void;
}

/** Closing it stops an action that shows progress. Any other submitted action goes on, and still reports its result. */
export function OpenDialog(props: OpenDialogProps): JSX.Element {
  const { id, dialog, capabilities, address, isParked, isLoggedIn, setParked, close, report } = props;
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
  const { lines, isCurrent } = useStake(isBusy || isParked ? undefined : dialog.stake, formElement);
  const hasUnsaved = isEdited && !isBusy;
  useEffect(() => () => ending.current.abort(), []);
  useLayoutEffect(() => (isParked ? element.current?.close() : element.current?.showModal()), [isParked]);
  useLayoutEffect(() => {
    if (isEdited) edited.add(id);
    return () => void edited.delete(id);
  }, [isEdited]);
  // The entries of a submitted form are kept too, because its request may fail. Leaving stops an action with progress.
  const isKept = isEdited && (progress === undefined || !isLoggedIn || isParked);
  const follow = (): void => {
    const isAway = !isLoggedIn || location.hash !== address;
    if (isKept) setParked(isAway);
    else if (isAway) element.current?.close();
  };
  useLayoutEffect(follow, [isLoggedIn]);
  useLayoutEffect(() => {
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
  }, [hasUnsaved, isParked, isKept, isLoggedIn]);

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
      const isShown = element.current?.open === true;
      element.current?.close();
      if (next !== undefined && view === currentView()) location.hash = next;
      if (!isShown) {
        close();
        report(result.current);
      }
    } catch (failure) {
      const cause = failure instanceof NotLoggedIn ? "Your login had ended. Nothing was changed." : failureOf(failure);
      setError(cause);
      const isUnseen = signal.aborted ? !isStoppable : !element.current?.open && !(failure instanceof NotLoggedIn);
      // Without an answer, the action may have succeeded.
      if (isUnseen) report(`${verb}${failure instanceof Unavailable ? "" : " failed"}: ${cause}`);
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
        <CapabilitiesContext.Provider value={capabilities}>{children}</CapabilitiesContext.Provider>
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
            <div class="stake" aria-live="polite" aria-busy={!isCurrent}>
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
              disabled={isBusy || (dialog.stake !== undefined && !isCurrent)}
            >
              {verb}
            </button>
          </div>
        </div>
      </form>
    </dialog>
  );
}

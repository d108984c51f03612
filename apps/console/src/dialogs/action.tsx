/** Actions: a button opens a dialog that says what will happen, and nothing changes until it is submitted. */
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { type Delayed, send, Unavailable } from "../api/api.ts";
import { isPermitted, type Need, useCapabilities } from "../api/capabilities.ts";
import { deletedBy } from "../api/changes.ts";
import { failureOf, refresh, useLive } from "../api/live.ts";
import { Trouble } from "../components/table.tsx";
import { messages } from "../words.ts";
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
  readonly needs?: Need | undefined;
}

/** Returns the `run` of a dialog that sends one DELETE request, unless `check` rejects. */
export function deleting(path: string, result: string, check?: () => Promise<void>): Dialog["run"] {
  return async () => {
    await check?.();
    return result + deletedBy(await send("DELETE", path));
  };
}

const COUNT_POLL_INTERVAL_MS = 1_000;
/** The gateway reads delayed messages to count them. */
const DELAYED_POLL_INTERVAL_MS = 5_000;

interface AtStakeProps<T> {
  readonly path: string;
  /** Counts the messages of the object at `path`. */
  readonly of: (object: T) => number | null;
  /** The action also deletes the object's delayed messages. */
  readonly withDelayed?: boolean;
}

/** Says in an open dialog how many messages its action would delete now. */
export function AtStake<T>({ path, of, withDelayed = false }: AtStakeProps<T>): JSX.Element {
  // Only the RabbitMQ profile delays messages.
  const mayDelay = useCapabilities().policies && withDelayed;
  const { data, error } = useLive<T>(path, COUNT_POLL_INTERVAL_MS);
  const delayed = useLive<Delayed>(mayDelay ? `${path}/delayed` : undefined, DELAYED_POLL_INTERVAL_MS);
  const stored = data === undefined || error !== undefined ? null : of(data);
  const unknown = data === undefined && error === undefined ? "Counting…" : "The number of messages is unknown.";
  const isPartial = mayDelay && (delayed.error !== undefined || delayed.data?.complete !== true);
  const total = `${isPartial ? "at least " : ""}${messages((stored ?? 0) + (delayed.data?.messages ?? 0))}`;
  return <p aria-live="polite">{stored === null ? unknown : `At present, this would delete ${total}.`}</p>;
}

let open: (dialog: Dialog) => void = () => undefined;

/** Absent on a read-only page, and for a user who lacks the tag or the right. */
export function Action({ label, name, tag, needs, isPrimary, ...dialog }: ActionProps): JSX.Element | null {
  const capabilities = useCapabilities();
  const { read_only: isReadOnly, tags } = capabilities;
  if (isReadOnly || (tag !== undefined && !tags.includes(tag) && !tags.includes("administrator"))) return null;
  if (needs !== undefined && !isPermitted(capabilities, needs)) return null;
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
      {dialog !== undefined && <OpenDialog dialog={dialog} close={() => setDialog(undefined)} report={report} />}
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

interface OpenDialogProps {
  readonly dialog: Dialog;
  readonly close: () => void;
  readonly report: (result: string) => void;
}

/** Closing it stops an action that shows progress. Any other submitted action goes on, and still reports its result. */
function OpenDialog({ dialog, close, report }: OpenDialogProps): JSX.Element {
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
    const { signal } = ending.current;
    const view = currentView();
    let isStoppable = false;
    const onProgress: Running["progress"] = (text, fraction) => {
      isStoppable = true;
      setProgress([text, fraction]);
    };
    try {
      result.current = await run(form, { signal, progress: onProgress });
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
    ending.current.abort();
    close();
    if (result.current !== undefined) report(result.current);
    else if (progress !== undefined)
      report(`Stopped. The gateway's last report was “${progress[0]}”. It may have done more since: check the counts.`);
    else if (isBusy) report("The request was already sent. Waiting for its result…");
  };

  return (
    <dialog ref={element} aria-labelledby="dialog-title" onClose={onClose}>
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
              {progress !== undefined ? "Stop" : isBusy ? "Hide" : "Cancel"}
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

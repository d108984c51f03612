/** Actions: a button opens a dialog that says what will happen, and nothing changes until it is submitted. */
import { type JSX, render } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Capabilities } from "../api/api.ts";
import { isPermitted, type Need, useCapabilities } from "../api/capabilities.ts";
import { currentView, type Dialog, OpenDialog, type Opened } from "./open-dialog.tsx";
import { type Owner, watchOwner } from "./owners.ts";

export interface ActionProps extends Dialog {
  readonly label: string;
  readonly isPrimary?: boolean;
  /** A fuller name, where many rows have the same label. */
  readonly name?: string;
  /** The user needs this tag, or `administrator`. */
  readonly tag?: string;
  /** The user needs all of these rights. */
  readonly needs?: readonly Need[];
  /** The action is refused if one of these objects is replaced while the dialog is open. */
  readonly owners?: readonly Owner[];
}

let open: (dialog: Dialog, capabilities: Capabilities) => void = () => undefined;

/** An action that only adds something. One that deletes, moves or replaces is a `Confirm`. */
export function Action(props: Omit<ActionProps, "isDestructive" | "stake">): JSX.Element | null {
  return <DialogButton {...props} />;
}

/** Absent on a read-only page, and for a user who lacks the tag or the right. */
export function DialogButton(props: ActionProps): JSX.Element | null {
  const { label, name, tag, needs, owners = [], isPrimary, ...dialog } = props;
  const capabilities = useCapabilities();
  const { read_only: isReadOnly, tags } = capabilities;
  if (isReadOnly || (tag !== undefined && !tags.includes(tag) && !tags.includes("administrator"))) return null;
  if (needs?.some((need) => !isPermitted(capabilities, need))) return null;
  const show = (): void => {
    const checks = owners.map(watchOwner);
    const run: Dialog["run"] = async (form, running) => {
      await Promise.all(checks.map((check) => check(form)));
      return await dialog.run(form, running);
    };
    open({ ...dialog, run }, capabilities);
  };
  return (
    <button
      type="button"
      class={dialog.isDestructive ? "danger" : isPrimary ? "primary" : undefined}
      aria-label={name}
      onClick={show}
    >
      {label}
    </button>
  );
}

let lastId = 0;

/** The element that holds each user's dialogs. It is in the document only while that user is logged in. */
const roots: Map<string, HTMLElement> = new Map();

/** Shows the user's dialogs. They are rendered apart from the frame, so that their entries outlast a login. */
export function Dialogs({ user }: { readonly user: string }): JSX.Element {
  const slot = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const root = roots.get(user) ?? document.createElement("div");
    roots.set(user, root);
    slot.current?.append(root);
    render(<UserDialogs isLoggedIn />, root);
    return () => {
      render(<UserDialogs isLoggedIn={false} />, root);
      root.remove();
    };
  }, [user]);
  return <div class="dialogs" ref={slot} />;
}

/** Holds the open dialog and the parked ones outside the views, whose rows come and go while one runs. */
function UserDialogs({ isLoggedIn }: { readonly isLoggedIn: boolean }): JSX.Element {
  const [opened, setOpened] = useState<readonly Opened[]>([]);
  const [notice, setNotice] = useState<string>();
  const noticeView = useRef("");
  if (isLoggedIn)
    open = (dialog, capabilities) => {
      setNotice(undefined);
      const next = { dialog, capabilities, address: location.hash, id: ++lastId, isParked: false };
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
          isLoggedIn={isLoggedIn}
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
                “{dialog.title}” is not finished. <a href={address || "#"}>Return to your entries</a>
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

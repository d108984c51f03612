/**
 * The dialog of every action that deletes, moves or replaces. It names its object, and cannot be submitted before it
 * has counted what is at stake.
 */
import type { JSX } from "preact";
import { send } from "../api/api.ts";
import { deletedBy, removeShown } from "../api/changes.ts";
import { type ActionProps, DialogButton } from "./action.tsx";
import type { CountStake } from "./at-stake.ts";

interface ConfirmProps extends Omit<ActionProps, "title" | "stake"> {
  /** The object with its name, such as `the queue orders`. */
  readonly what: string;
  /** Begins the title of a form, such as `Edit`. Without it, the title asks whether to do the verb. */
  readonly heading?: string;
  readonly stake: CountStake;
  /** Rejects if another object has taken the name of the one that the page has shown. */
  readonly check?: (() => Promise<void>) | undefined;
}

export function Confirm({ what, heading, check, run, ...action }: ConfirmProps): JSX.Element {
  return (
    <DialogButton
      {...action}
      title={heading === undefined ? `${action.verb} ${what}?` : `${heading} ${what}`}
      run={async (form, running) => {
        await check?.();
        return await run(form, running);
      }}
    />
  );
}

interface RemoveProps extends Pick<ConfirmProps, "what" | "stake" | "check" | "next" | "tag" | "needs" | "owners"> {
  readonly path: string;
  /** The fields that the page has shown, of an object that changes only when it is edited. It replaces `check`. */
  readonly shown?: object;
  /** Says what else is lost. */
  readonly warning?: string;
  readonly label?: string;
}

/** Deletes whatever the API has at a path. */
export function Remove({ path, shown, warning = "", label, ...confirm }: RemoveProps): JSX.Element {
  const { what } = confirm;
  const remove = (): Promise<Response> => (shown === undefined ? send("DELETE", path) : removeShown(what, path, shown));
  return (
    <Confirm
      {...confirm}
      label={label ?? "Delete"}
      name={label ?? `Delete ${what}`}
      verb="Delete"
      isDestructive
      run={async () => `Deleted ${what}.${deletedBy(await remove())}`}
    >
      <p>{warning} This cannot be undone.</p>
    </Confirm>
  );
}

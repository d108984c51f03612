/**
 * The page: logs its user in, and shows the view that the address names. build.mjs makes one file of it and its
 * libraries.
 */

import { type JSX, render } from "preact";
import { useState } from "preact/hooks";
import { logIn } from "./api/api.ts";
import { useLive } from "./api/live.ts";
import { currentLogin, onLoginChange, wasRefused } from "./api/login.ts";
import { resumeSession, signOn } from "./api/session.ts";
import type { SignOnClient } from "./api/sign-on.ts";
import { Trouble } from "./components/table.tsx";
import { hasEntries } from "./dialogs/open-dialog.tsx";
import { Frame } from "./frame.tsx";

interface Auth {
  readonly mode: string;
  readonly sign_on?: { readonly hasPasswords: boolean; readonly clients: readonly SignOnClient[] };
}

const failedSignOn = (failure: Error): string => `The single sign-on has failed. ${failure.message}`;
let signOnError = await resumeSession().then(() => undefined, failedSignOn);

function renderPage(): void {
  const login = currentLogin();
  if (login !== undefined) signOnError = undefined;
  render(login === undefined ? <Login /> : <Frame user={login.user} />, document.body);
}

function Login(): JSX.Element {
  const [error, setError] = useState(signOnError);
  const [isBusy, setBusy] = useState(false);
  const { data: auth } = useLive<Auth>("auth", 0);
  const { hasPasswords = true, clients = [] } = auth?.sign_on ?? {};
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    setBusy(true);
    try {
      await logIn(String(fields.get("user")), String(fields.get("password")));
    } catch (failure) {
      setError(failure instanceof Error ? failure.message : String(failure));
      setBusy(false);
    }
  };
  return (
    <main class="login">
      <form onSubmit={(event) => void submit(event)}>
        <h1>
          <img src="icon.svg" alt="" width="32" height="32" /> amqp
        </h1>
        {clients.map((client) => (
          <button
            key={client.id}
            type="button"
            onClick={() =>
              void signOn(client, { keepsPage: hasEntries() }).catch((failure) => setError(failedSignOn(failure)))
            }
          >
            {clients.length === 1 ? "Single sign-on" : `Single sign-on: ${client.label}`}
          </button>
        ))}
        {hasPasswords && (
          <>
            <label>
              User
              <input name="user" autocomplete="username" autofocus />
            </label>
            <label>
              Password
              <input name="password" type="password" autocomplete="current-password" />
            </label>
            <button type="submit" disabled={isBusy}>
              Log in
            </button>
          </>
        )}
        {wasRefused() && error === undefined && (
          <p role="status">Your login has expired, or its password or tags have changed. Log in again.</p>
        )}
        {hasEntries() && <p>Entries that were not submitted return when their user logs in again in this tab.</p>}
        <Trouble error={error} />
        {auth !== undefined && hasPasswords && (
          <p>
            {auth.mode === "none" ? "Any user and password are accepted." : "Use the same login as your AMQP clients."}
          </p>
        )}
      </form>
    </main>
  );
}

onLoginChange(renderPage);
renderPage();

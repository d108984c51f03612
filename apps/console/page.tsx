/** The page: logs its user in, and shows the view that the address names. build.mjs makes one file of it and its libraries. */

import { type JSX, render } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Dialogs } from "./action.tsx";
import { Admin } from "./admin.tsx";
import { type Capabilities, logIn } from "./api.ts";
import { CapabilitiesContext, NO_CAPABILITIES } from "./capabilities.ts";
import { Check } from "./check.tsx";
import { isOfAll } from "./columns.tsx";
import { Channels, ConnectionPage, Connections } from "./connections.tsx";
import { ExchangePage, Exchanges } from "./exchanges.tsx";
import { Health, HealthCount, TroublesContext, useHealth } from "./health.tsx";
import { useLive } from "./live.ts";
import { currentLogin, onLoginChange } from "./login.ts";
import { Overview } from "./overview.tsx";
import { Policies } from "./policies.tsx";
import { QueuePage, Queues } from "./queues.tsx";
import { linkTo, type Route, useRoute } from "./route.ts";
import { Entities, EntityPage } from "./servicebus.tsx";
import { logOut, resumeSession, signOn } from "./session.ts";
import { Shovels } from "./shovels.tsx";
import type { SignOnClient } from "./sign-on.ts";
import { Storage } from "./storage.tsx";
import { Trouble, Waiting } from "./table.tsx";

interface Auth {
  readonly mode: string;
  readonly sign_on?: { readonly hasPasswords: boolean; readonly clients: readonly SignOnClient[] };
}

const failedSignOn = (failure: Error): string => `The single sign-on has failed. ${failure.message}`;
let signOnError = await resumeSession().then(() => undefined, failedSignOn);

function renderPage(): void {
  const isLoggedIn = currentLogin() !== undefined;
  if (isLoggedIn) signOnError = undefined;
  render(isLoggedIn ? <Shell /> : <Login />, document.body);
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
            onClick={() => void signOn(client).catch((failure) => setError(failedSignOn(failure)))}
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
        <Trouble error={error} />
        {auth !== undefined && hasPasswords && (
          <p>{auth.mode === "none" ? "Any user and password are accepted." : "The same as for AMQP clients."}</p>
        )}
      </form>
    </main>
  );
}

interface ViewEntry {
  /** What the address begins with. */
  readonly path: string;
  readonly title: string;
  /** The word for one item. */
  readonly one?: string;
  /** The address names a virtual host next. */
  readonly hasVhost?: boolean;
  readonly isOffered?: (capabilities: Capabilities) => boolean;
}

const VIEWS: readonly ViewEntry[] = [
  { path: "", title: "Overview" },
  { path: "queues", title: "Queues", one: "Queue", hasVhost: true },
  { path: "exchanges", title: "Exchanges", one: "Exchange", hasVhost: true },
  { path: "servicebus", title: "Service Bus", one: "Entity", isOffered: ({ servicebus }) => servicebus },
  { path: "connections", title: "Connections", one: "Connection", hasVhost: true },
  { path: "channels", title: "Channels", hasVhost: true },
  { path: "policies", title: "Policies", hasVhost: true, isOffered: ({ policies }) => policies },
  {
    path: "shovels",
    title: "Shovels",
    hasVhost: true,
    isOffered: ({ policies, tags }) =>
      policies && tags.some((tag) => /^(policymaker|monitoring|administrator)$/.test(tag)),
  },
  { path: "storage", title: "Storage", isOffered: ({ storage }) => storage },
  { path: "check", title: "Check", isOffered: ({ check }) => check },
  { path: "admin", title: "Admin", isOffered: ({ tags }) => tags.includes("administrator") },
];

function Shell(): JSX.Element {
  const route = useRoute();
  const [view = "", ...rest] = route.parts;
  const { title: all = "Nothing is here", one, hasVhost = false } = VIEWS.find(({ path }) => path === view) ?? {};
  const [chosen, name] = hasVhost ? rest : [undefined, ...rest];
  const { data: known } = useLive<Capabilities>("capabilities", 30_000);
  const { data: me } = useLive<{ readonly name: string }>("whoami", 0);
  const capabilities = known ?? NO_CAPABILITIES;
  const { data: vhosts, error } = useLive<readonly { readonly name: string }[]>("vhosts?columns=name", 0);
  const { data: { name: cluster } = { name: "amqp" } } = useLive<{ readonly name: string }>("cluster-name", 0);
  const health = useHealth(capabilities.status);
  const [last, setLast] = useState<string>();
  // Undefined until the user's virtual hosts are known.
  const vhost = chosen ?? last ?? vhosts?.[0]?.name ?? ((vhosts ?? error) === undefined ? undefined : "/");
  useEffect(() => setLast((before) => chosen ?? before), [chosen]);
  // The lists begin with all virtual hosts, as the overview's totals do, and then follow the last list that was shown.
  const [wantsAll, setWantsAll] = useState(true);
  const listsAll = hasVhost && name === undefined ? isOfAll(route) : wantsAll;
  useEffect(() => setWantsAll(listsAll), [listsAll]);
  const scope = listsAll && vhosts !== undefined && vhosts.length > 1 ? "?all=1" : "";

  const title = name === undefined ? all : `${one} ${name}`;
  const heading = useRef<HTMLHeadingElement>(null);
  const place = route.parts.join("\n");
  const entered = useRef(place);
  useEffect(() => {
    document.title = `${title} – ${cluster}`;
    // Moving the focus tells screen readers that the view has changed.
    if (entered.current !== place) heading.current?.focus();
    entered.current = place;
  }, [title, place, cluster]);

  return (
    <CapabilitiesContext.Provider value={capabilities}>
      <header>
        <a class="brand" href={linkTo("")}>
          <img src="icon.svg" alt="" width="24" height="24" /> <span class="cluster">{cluster}</span>
        </a>
        <nav aria-label="Views">
          {VIEWS.filter(({ isOffered }) => isOffered?.(capabilities) !== false).map(
            ({ path, title: text, ...entry }) => (
              <a
                key={path}
                href={entry.hasVhost && vhost !== undefined ? linkTo(path, vhost) + scope : linkTo(path)}
                aria-current={path === view ? "page" : undefined}
              >
                {text}
              </a>
            ),
          )}
        </nav>
        <HealthCount health={health} />
        {known?.read_only === true && <span class="badge">read-only</span>}
        <span class="user" title={me?.name}>
          <span class="hidden">Logged in as </span>
          {me?.name}
        </span>
        <button type="button" onClick={() => void logOut()}>
          Log out
        </button>
      </header>
      <main>
        <div class="title">
          <h1 ref={heading} tabindex={-1}>
            {title}
          </h1>
          {hasVhost && vhosts !== undefined && vhost !== undefined && (
            <VhostMenu route={route} vhost={vhost} vhosts={vhosts.map((each) => each.name)} />
          )}
        </div>
        {capabilities.status && <Health health={health} place={route.parts} />}
        <Trouble error={hasVhost ? error : undefined} />
        {vhost === undefined && hasVhost ? (
          <Waiting error={undefined} />
        ) : (
          <TroublesContext.Provider value={health.data?.troubles ?? []}>
            <View
              key={place}
              route={route}
              vhost={vhost ?? "/"}
              vhosts={vhosts?.map((each) => each.name) ?? []}
              name={name}
            />
          </TroublesContext.Provider>
        )}
        <Dialogs />
      </main>
    </CapabilitiesContext.Provider>
  );
}

interface ViewProps {
  readonly route: Route;
  readonly vhost: string;
  readonly vhosts: readonly string[];
  readonly name: string | undefined;
}

function VhostMenu({ route, vhost, vhosts }: Omit<ViewProps, "name">): JSX.Element | null {
  const [view = ""] = route.parts;
  if (vhosts.length <= 1) return vhost === "/" ? null : <span>Virtual host {vhost}</span>;
  return (
    <label>
      Virtual host{" "}
      <select
        value={isOfAll(route) ? "" : vhost}
        onChange={({ currentTarget: { value } }) => {
          location.hash = value === "" ? `${linkTo(view, vhost)}?all=1` : linkTo(view, value);
        }}
      >
        <option value="">(all)</option>
        {vhosts.map((each) => (
          <option key={each}>{each}</option>
        ))}
      </select>
    </label>
  );
}

function View({ route, vhost, vhosts, name }: ViewProps): JSX.Element {
  switch (route.parts[0]) {
    case "":
      return <Overview />;
    case "queues":
      return name === undefined ? (
        <Queues route={route} vhost={vhost} />
      ) : (
        <QueuePage route={route} vhost={vhost} name={name} />
      );
    case "exchanges":
      if (name === undefined) return <Exchanges route={route} vhost={vhost} />;
      return <ExchangePage route={route} vhost={vhost} name={name} />;
    case "connections":
      return name === undefined ? (
        <Connections route={route} vhost={vhost} />
      ) : (
        <ConnectionPage vhost={vhost} name={name} />
      );
    case "channels":
      return <Channels route={route} vhost={vhost} />;
    case "servicebus":
      return name === undefined ? <Entities route={route} /> : <EntityPage route={route} name={name} />;
    case "policies":
      return <Policies route={route} vhost={vhost} />;
    case "shovels":
      return <Shovels route={route} vhost={vhost} />;
    case "storage":
      return <Storage />;
    case "check":
      return <Check />;
    case "admin":
      return <Admin vhosts={vhosts} />;
    default:
      return (
        <p>
          Go to the <a href={linkTo("")}>overview</a>.
        </p>
      );
  }
}

onLoginChange(renderPage);
renderPage();

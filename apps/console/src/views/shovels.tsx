/** The dynamic shovels of a virtual host, with their state. The API masks their passwords. */

import type { JSX } from "preact";
import { pathOf, send } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { checkSame, checkUnchanged, find, save } from "../api/changes.ts";
import { useLive } from "../api/live.ts";
import { ChooseVhost, isOfAll, vhostColumn } from "../components/columns.tsx";
import { actionsColumn, type Column, LiveTable } from "../components/table.tsx";
import { Confirm, Remove } from "../dialogs/confirm.tsx";
import { Entries } from "../dialogs/entries.tsx";
import { Field, type Form } from "../dialogs/fields.tsx";
import {
  CALL_FROM_NATS_KEYS,
  CALL_TO_NATS_KEYS,
  EVENTS_FROM_NATS_KEYS,
  EVENTS_TO_NATS_KEYS,
  type Keys,
  SHOVEL_KEYS,
} from "../dialogs/keys.ts";
import { vhostNamed } from "../dialogs/owners.ts";
import { PauseShovel } from "../dialogs/pause.tsx";
import { parseLocalUri } from "../dialogs/stakes/shared.ts";
import { shovelStake, sourceLine } from "../dialogs/stakes/shovels.ts";
import type { Route } from "../route.ts";
import { messages } from "../words.ts";

type Value = Readonly<Record<string, unknown>>;

type Shovel = {
  readonly vhost: string;
  readonly name: string;
  readonly state: string;
  readonly reason?: string;
  readonly paused?: boolean;
  readonly forwarded?: number;
  readonly unrouted?: number;
  readonly echoes?: number;
  readonly failed?: number;
  readonly pending?: number;
  readonly src_stream?: string;
  readonly last_error?: string;
} & Readonly<Partial<Record<`${"src" | "dest"}_${"uri" | "queue" | "exchange" | "subject"}`, string>>>;

type StoredShovel = Pick<Shovel, "vhost" | "name"> & { readonly value: Value };

const parameterPath = (...parts: readonly string[]): string => pathOf("parameters", "shovel", ...parts);

const TAG = "policymaker";
const POLL_INTERVAL_MS = 2_000;

/** A kind of shovel that the page can create. */
interface Kind {
  readonly label: string;
  readonly tag: typeof TAG | "administrator";
  readonly keys: Keys;
  /** The first entries of the form. `local` is the URI of the virtual host. */
  initial(local: string): Value;
}

const MESSAGES: Kind = {
  label: "New shovel",
  tag: TAG,
  keys: SHOVEL_KEYS,
  initial: (local) => ({ "src-uri": local, "src-queue": "", "dest-uri": local, "dest-queue": "" }),
};
const CALLS_FROM_NATS: Kind = {
  label: "New call from NATS",
  tag: "administrator",
  keys: CALL_FROM_NATS_KEYS,
  initial: (local) => ({ "src-protocol": "nats", "src-subject": "", "dest-uri": local, "dest-queue": "" }),
};
const CALLS_TO_NATS: Kind = {
  label: "New call to NATS",
  tag: "administrator",
  keys: CALL_TO_NATS_KEYS,
  initial: (local) => ({ "src-uri": local, "src-queue": "", "dest-protocol": "nats", "dest-subject": "" }),
};
const EVENTS_FROM_NATS: Kind = {
  label: "New events from NATS",
  tag: "administrator",
  keys: EVENTS_FROM_NATS_KEYS,
  initial: (local) => ({
    "nats-mode": "events",
    "src-protocol": "nats",
    "src-subject": "",
    "dest-uri": local,
    "dest-exchange": "",
  }),
};
const EVENTS_TO_NATS: Kind = {
  label: "New events to NATS",
  tag: "administrator",
  keys: EVENTS_TO_NATS_KEYS,
  initial: (local) => ({
    "nats-mode": "events",
    "src-uri": local,
    "src-queue": "",
    "src-exchange": "",
    "dest-protocol": "nats",
    "dest-subject": "",
  }),
};

/** A form's empty entry with one of these keys counts as absent. */
const isOptional = (key: string, kind: Kind): boolean =>
  key.endsWith("-queue") || (key.endsWith("-exchange") && (kind === EVENTS_FROM_NATS || kind === EVENTS_TO_NATS));

function readDefinition(form: Form, kind: Kind): Value {
  return Object.fromEntries(
    Object.entries(form.object("definition")).filter(([key, each]) => each !== "" || !isOptional(key, kind)),
  );
}

function kindOf(value: Value): Kind {
  if (value["nats-mode"] === "events") return value["src-protocol"] === "nats" ? EVENTS_FROM_NATS : EVENTS_TO_NATS;
  if (value["src-protocol"] === "nats") return CALLS_FROM_NATS;
  return value["dest-protocol"] === "nats" ? CALLS_TO_NATS : MESSAGES;
}

const REMOTE_LOSS =
  "This shovel reads an exchange of another broker through a temporary queue. The messages that wait there will be lost.";

/** Without a source queue, the shovel declares one of its own. */
const readsExchange = (value: Value): boolean =>
  value["src-exchange"] !== undefined && value["src-queue"] === undefined;

function readsRemoteExchange(value: Value): boolean {
  return readsExchange(value) && [value["src-uri"]].flat().some((uri) => parseLocalUri(uri) === undefined);
}

/** A call's caller waits for its answer, and nothing would keep the messages of these other sources. */
function mayPause(value: Value): boolean {
  const kind = kindOf(value);
  if (kind === EVENTS_FROM_NATS) return value["src-stream"] !== undefined;
  return kind === EVENTS_TO_NATS || (kind === MESSAGES && !readsRemoteExchange(value));
}

function deletionWarning(value: Value): string {
  if (readsRemoteExchange(value)) return REMOTE_LOSS;
  return readsExchange(value) ? "The shovel's queue is unbound, and stays until it is empty." : "";
}

export function Shovels({ route, vhost }: { readonly route: Route; readonly vhost: string }): JSX.Element {
  const { tags } = useCapabilities();
  const chosen = isOfAll(route) ? [] : [vhost];
  const mayEdit = tags.includes(TAG) || tags.includes("administrator");
  const live = useLive<readonly Shovel[]>(pathOf("shovels", ...chosen), POLL_INTERVAL_MS);
  const stored = useLive<readonly StoredShovel[]>(mayEdit ? parameterPath(...chosen) : undefined, POLL_INTERVAL_MS);
  const columns: readonly Column<Shovel>[] = [
    { title: "Name", cell: ({ name }) => name },
    ...vhostColumn(route),
    { title: "State", cell: (shovel) => <State shovel={shovel} /> },
    { title: "Source", cell: (shovel) => <End shovel={shovel} end="src" /> },
    { title: "Destination", cell: (shovel) => <End shovel={shovel} end="dest" /> },
    { title: "Forwarded", isNumber: true, cell: ({ forwarded }) => forwarded },
    { title: "Pending", isNumber: true, cell: ({ pending }) => pending },
    actionsColumn(({ name, vhost, paused }) => {
      const shovel = stored.data?.find((each) => each.name === name && each.vhost === vhost);
      return (
        <div class="actions">
          {shovel !== undefined && <EditShovel shovel={shovel} />}
          {shovel !== undefined && <Restart shovel={shovel} />}
          {shovel !== undefined && mayPause(shovel.value) && (
            <PauseShovel vhost={vhost} name={name} isPaused={paused === true} check={() => checkShovel(shovel)} />
          )}
          {shovel !== undefined && (
            <Remove
              what={`the shovel ${name}`}
              path={parameterPath(vhost, name)}
              shown={{ value: shovel.value }}
              owners={[vhostNamed(vhost)]}
              stake={() => shovelStake(vhost, name, shovel.value, undefined)}
              warning={deletionWarning(shovel.value)}
              tag={TAG}
            />
          )}
        </div>
      );
    }),
  ];
  return (
    <>
      <div class="tools">
        {isOfAll(route) ? (
          <ChooseVhost />
        ) : (
          [MESSAGES, EVENTS_FROM_NATS, EVENTS_TO_NATS, CALLS_FROM_NATS, CALLS_TO_NATS].map((kind) => (
            <NewShovel key={kind.label} kind={kind} vhost={vhost} />
          ))
        )}
      </div>
      <LiveTable
        live={live}
        caption="Shovels"
        columns={columns}
        items={live.data}
        none="No shovels. A shovel moves messages from a queue or exchange to another, on this broker or a remote one. With a NATS end, it carries events or calls."
      />
    </>
  );
}

function State({ shovel }: { readonly shovel: Shovel }): JSX.Element {
  const { state, reason, paused, unrouted, echoes, failed, last_error: lastError } = shovel;
  const remarks = [
    paused && state !== "paused" && "It is paused.",
    reason ?? (lastError && `Failed: ${failed}. The latest: ${lastError}`),
    unrouted && `No queue took ${messages(unrouted)}.`,
    echoes && `Echoes that it skipped: ${echoes}.`,
  ];
  return (
    <>
      <span class={`badge ${reason ? "bad" : state === "running" ? "good" : ""}`}>{state}</span>{" "}
      {remarks.filter(Boolean).join(" ")}
    </>
  );
}

function End({ shovel, end }: { readonly shovel: Shovel; readonly end: "src" | "dest" }): JSX.Element {
  const [queue, exchange, subject] = [shovel[`${end}_queue`], shovel[`${end}_exchange`], shovel[`${end}_subject`]];
  if (subject !== undefined)
    return (
      <span>
        NATS subject <code>{subject}</code>
        {end === "src" && shovel.src_stream !== undefined && ` in stream ${shovel.src_stream}`}
      </span>
    );
  const what =
    queue !== undefined
      ? `queue ${queue}`
      : exchange !== undefined
        ? `exchange ${exchange}`
        : "each message's exchange";
  return (
    <span>
      {what} at{" "}
      <code>{shovel[`${end}_uri`]?.split(/(?<=[@:?&]|\/\/)/).flatMap((part, at) => [part, <wbr key={at} />])}</code>
    </span>
  );
}

function NewShovel({ kind, vhost }: { readonly kind: Kind; readonly vhost: string }): JSX.Element {
  const local = `amqp:///${encodeURIComponent(vhost)}`;
  const read = (form: Form): Value => readDefinition(form, kind);
  return (
    <Confirm
      label={kind.label}
      isPrimary={kind === MESSAGES}
      heading="New"
      what={kind.label.replace("New ", "")}
      stake={async (form) => [
        (await sourceLine(read(form))) ?? "It takes no messages out of an existing queue of this broker.",
      ]}
      verb="Start"
      owners={[vhostNamed(vhost)]}
      tag={kind.tag}
      run={async (form) => {
        const name = form.text("name");
        await save(parameterPath(vhost, name), { value: read(form) }, (present) =>
          checkUnchanged(`shovel ${name}`, undefined, present),
        );
        return `Saved the shovel ${name}.`;
      }}
    >
      <Field name="name" label="Name" isRequired />
      <Entries name="definition" label="Definition" keys={kind.keys} value={kind.initial(local)} other="key" />
    </Confirm>
  );
}

function EditShovel({ shovel: { vhost, name, value } }: { readonly shovel: StoredShovel }): JSX.Element {
  const title = `Edit the shovel ${name}`;
  const kind = kindOf(value);
  const { tag, keys } = kind;
  return (
    <Confirm
      label="Edit"
      name={title}
      heading="Edit"
      what={`the shovel ${name}`}
      stake={async (form) => shovelStake(vhost, name, value, readDefinition(form, kind))}
      verb="Save"
      owners={[vhostNamed(vhost)]}
      tag={tag}
      run={async (form) => {
        await save<StoredShovel>(parameterPath(vhost, name), { value: readDefinition(form, kind) }, (present) =>
          checkUnchanged(`shovel ${name}`, value, present?.value),
        );
        return `Saved the shovel ${name}.`;
      }}
    >
      <Entries name="definition" label="Definition" keys={keys} value={value} other="key" />
      <p>An unchanged URI keeps its password.</p>
      {readsRemoteExchange(value) && <p>{REMOTE_LOSS}</p>}
    </Confirm>
  );
}

/** Refuses a shovel whose definition differs from the one shown. @throws Error */
async function checkShovel({ vhost, name, value }: StoredShovel): Promise<void> {
  checkSame(`the shovel ${name}`, { value }, await find<StoredShovel>(parameterPath(vhost, name)));
}

function Restart({ shovel: { vhost, name, value } }: { readonly shovel: StoredShovel }): JSX.Element {
  return (
    <Confirm
      label="Restart"
      name={`Restart the shovel ${name}`}
      what={`the shovel ${name}`}
      stake={() => shovelStake(vhost, name, value, value)}
      check={() => checkShovel({ vhost, name, value })}
      verb="Restart"
      owners={[vhostNamed(vhost)]}
      tag={TAG}
      run={async () => {
        await send("DELETE", pathOf("shovels", "vhost", vhost, name, "restart"));
        return `Restarted the shovel ${name}.`;
      }}
    >
      <p>{readsRemoteExchange(value) ? REMOTE_LOSS : "The shovel requeues its unconfirmed messages and reconnects."}</p>
    </Confirm>
  );
}

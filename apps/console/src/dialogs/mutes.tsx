/** The muted health warnings, and the dialogs that mute and unmute one. */
import type { JSX } from "preact";
import { type Mute, pathOf, send, type Trouble } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { checkSame, findIn } from "../api/changes.ts";
import { useLive } from "../api/live.ts";
import { actionsColumn, type Column, Table } from "../components/table.tsx";
import { duration } from "../words.ts";
import type { Stake } from "./at-stake.ts";
import { Confirm } from "./confirm.tsx";
import { Field, type Form } from "./fields.tsx";
import { declaredAs, entityNamed, type Owner, vhostNamed } from "./owners.ts";

const POLL_INTERVAL_MS = 10_000;
/** The API allows 31 days. */
const MAX_MINUTES = 31 * 24 * 60;
const READER_TAGS = ["policymaker", "monitoring", "administrator"];

export type MutedObject = Pick<Mute, "vhost" | "type" | "name">;

/**
 * The button that mutes a warning, if it can be muted. A client comes first, because its error may name a queue that
 * does not exist.
 */
export function MuteWarning({ trouble: { kind, labels } }: { readonly trouble: Trouble }): JSX.Element | null {
  const { mutable_warnings: kinds } = useCapabilities();
  for (const type of ["client", "queue", "exchange", "entity"] as const) {
    const name = labels[type];
    if (name !== undefined && kinds[type]?.includes(kind))
      return <MuteAction of={{ vhost: labels.vhost ?? "/", type, name }} kind={kind} />;
  }
  return null;
}

/** A mute ends with its queue, exchange or entity, and that of a client or a pattern with its virtual host. */
function ownerOf({ vhost, type, name }: MutedObject): Owner {
  if (type === "entity") return entityNamed(name);
  return type === "queue" || type === "exchange" ? declaredAs(type, vhost, name) : vhostNamed(vhost);
}

function describeObject({ type, name }: MutedObject): string {
  return type.endsWith("-pattern")
    ? `each ${type.replace("-pattern", "")} that matches ${name}`
    : `the ${type} ${name}`;
}

function findMute({ vhost, type, name, kind }: Omit<Mute, "after">): Promise<Mute | undefined> {
  return findIn<Mute>(pathOf("mutes", vhost), { type, name, kind });
}

async function muteStake(mute: Omit<Mute, "after">): Promise<Stake> {
  const after = (await findMute(mute))?.after;
  if (after === undefined) return ["At present, this warning has no such mute."];
  return [`At present, this warning is muted${after === null ? "" : `, and warns after ${duration(1000 * after)}`}.`];
}

function MuteAction({ of, kind }: { readonly of: MutedObject; readonly kind?: string }): JSX.Element {
  const { vhost, type, name } = of;
  const { mutable_warnings: kinds } = useCapabilities();
  const read = (form: Form): Omit<Mute, "after"> => ({
    ...of,
    kind: form.text("kind"),
    // Cast: the type of an object does not end with `-pattern` yet.
    ...(form.text("pattern") !== "" && { type: `${type}-pattern` as Mute["type"], name: form.text("pattern") }),
  });
  return (
    <Confirm
      label={kind === undefined ? "Mute a warning" : "Mute"}
      heading="Mute"
      what={`a warning for the ${type} ${name}`}
      stake={(form) => muteStake(read(form))}
      owners={[ownerOf(of)]}
      verb="Mute"
      tag="policymaker"
      run={async (form) => {
        const minutes = form.number("minutes");
        const after = minutes === undefined ? null : 60 * minutes;
        const { type: ofType, name: names, kind: muted } = read(form);
        const earlier = await findMute(read(form));
        await send("PUT", pathOf("mutes", vhost, ofType, names, muted), { after });
        const period = after === null ? "" : ` It still warns after ${duration(1000 * after)}.`;
        return `Muted ${muted} for ${describeObject(read(form))}.${period}${earlier ? " This replaced its earlier mute." : ""}`;
      }}
    >
      <Field name="kind" label="Warning" value={kind} options={kinds[type] ?? []} />
      <Field
        name="pattern"
        label="For all names that match"
        hint="A regular expression. Leave it empty for only this name."
      />
      <Field
        name="minutes"
        label="Still warn after (minutes)"
        type="number"
        range={[1, MAX_MINUTES]}
        hint="Leave it empty to never warn."
      />
      <p>A muted warning raises no alert, and does not count for the status.</p>
    </Confirm>
  );
}

/** Lists the mutes of one object with the patterns for its type, or all mutes if there are any. */
export function Mutes({ of }: { readonly of?: MutedObject }): JSX.Element | null {
  const mayRead = useCapabilities().tags.some((tag) => READER_TAGS.includes(tag));
  const { data = [] } = useLive<readonly Mute[]>(
    mayRead ? pathOf("mutes", ...(of ? [of.vhost] : [])) : undefined,
    POLL_INTERVAL_MS,
  );
  const items = data.filter(
    ({ type, name }) => of === undefined || (type === of.type && name === of.name) || type === `${of.type}-pattern`,
  );
  if (!mayRead || (of === undefined && items.length === 0)) return null;
  return (
    <section>
      <h2>Muted warnings</h2>
      {of && (
        <div class="tools">
          <MuteAction of={of} />
        </div>
      )}
      <Table
        caption="Muted warnings"
        columns={of ? COLUMNS : COLUMNS.toSpliced(1, 0, VHOST_COLUMN)}
        items={items}
        none="No warning is muted."
      />
    </section>
  );
}

const VHOST_COLUMN: Column<Mute> = { title: "Virtual host", cell: ({ vhost }) => vhost };

const COLUMNS: readonly Column<Mute>[] = [
  { title: "Object", cell: (mute) => <span class="long">{describeObject(mute)}</span> },
  { title: "Warning", cell: ({ kind }) => kind },
  { title: "Warns after", cell: ({ after }) => (after === null ? "never" : duration(1000 * after)) },
  actionsColumn((mute) => <Unmute mute={mute} />),
];

function Unmute({ mute }: { readonly mute: Mute }): JSX.Element {
  const { vhost, type, name, kind, after } = mute;
  const what = `${kind} for ${describeObject(mute)}`;
  return (
    <Confirm
      label="Unmute"
      name={`Unmute ${what}`}
      what={what}
      stake={() => muteStake(mute)}
      owners={[ownerOf(mute)]}
      check={async () => checkSame(`the mute of ${what}`, { after }, await findMute(mute))}
      verb="Unmute"
      tag="policymaker"
      run={async () => {
        await send("DELETE", pathOf("mutes", vhost, type, name, kind));
        return `Unmuted ${what}.`;
      }}
    />
  );
}

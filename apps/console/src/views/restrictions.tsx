/** The administrators' tables and forms for limits and topic permissions. */

import type { JSX } from "preact";
import { pathOf } from "../api/api.ts";
import { checkSame, checkUnchanged, find, save } from "../api/changes.ts";
import { useLive } from "../api/live.ts";
import { actionsColumn, type Column, LiveTable, Section } from "../components/table.tsx";
import { Confirm, Remove } from "../dialogs/confirm.tsx";
import { Field } from "../dialogs/fields.tsx";
import { CHOSEN_OWNERS, userNamed, vhostNamed } from "../dialogs/owners.ts";
import { accessStake, limitStake } from "../dialogs/stakes/clients.ts";
import { count } from "../words.ts";

const LIMITS = {
  vhost: { title: "Virtual host", names: ["max-connections", "max-queues"], named: vhostNamed },
  user: { title: "User", names: ["max-connections", "max-channels"], named: userNamed },
} as const;

type Kind = keyof typeof LIMITS;

interface Limit {
  readonly owner: string;
  readonly name: string;
  readonly value: number;
}

type OwnerLimits = Record<Kind, string> & { readonly value: Record<string, number> };

interface LimitsProps {
  readonly kind: Kind;
  readonly owners: readonly string[];
}

export function Limits({ kind, owners }: LimitsProps): JSX.Element {
  const { title } = LIMITS[kind];
  const live = useLive<readonly OwnerLimits[]>(`${kind}-limits`, 0);
  const limits = live.data?.flatMap((each) =>
    Object.entries(each.value).map(([name, value]) => ({ owner: each[kind], name, value })),
  );
  const columns: readonly Column<Limit>[] = [
    { title, cell: ({ owner }) => owner },
    { title: "Limit", cell: ({ name }) => name },
    { title: "Value", isNumber: true, cell: ({ value }) => count(value) },
    actionsColumn((limit) => (
      <div class="actions">
        <EditLimit kind={kind} owners={[limit.owner]} limit={limit} />
        <Remove
          what={`${limit.name} of ${limit.owner}`}
          path={pathOf(`${kind}-limits`, limit.owner, limit.name)}
          tag="administrator"
          stake={() => limitStake(kind, limit.owner, limit.name)}
          shown={{ value: limit.value }}
          owners={[LIMITS[kind].named(limit.owner)]}
        />
      </div>
    )),
  ];
  return (
    <Section title={`${title} limits`} tools={<EditLimit kind={kind} owners={owners} />}>
      <LiveTable live={live} caption={`${title} limits`} columns={columns} items={limits} none="No limits are set." />
    </Section>
  );
}

function EditLimit({ kind, owners, limit }: LimitsProps & { readonly limit?: Limit }): JSX.Element {
  const { title: owner, names } = LIMITS[kind];
  const title = limit === undefined ? `Limit a ${owner.toLowerCase()}` : `Edit ${limit.name} of ${limit.owner}`;
  return (
    <Confirm
      label={limit === undefined ? title : "Edit"}
      name={title}
      heading={limit === undefined ? "Limit" : "Edit"}
      owners={[LIMITS[kind].named((form) => form.text("owner"))]}
      what={limit === undefined ? `a ${owner.toLowerCase()}` : `${limit.name} of ${limit.owner}`}
      stake={async (form) => [
        ...(await limitStake(kind, form.text("owner"), form.text("name"))),
        "A lower limit closes or deletes nothing. It only refuses further ones.",
      ]}
      verb="Save"
      tag="administrator"
      run={async (form) => {
        const [of, name, value] = [form.text("owner"), form.text("name"), form.number("value") ?? 0];
        await save<Pick<Limit, "value">>(pathOf(`${kind}-limits`, of, name), { value }, (present) =>
          checkUnchanged(`limit ${name} of ${of}`, limit?.value, present?.value),
        );
        return value < 0 ? `${of} now has no limit ${name}.` : `Saved ${name} of ${of}.`;
      }}
    >
      <Field name="owner" label={owner} options={owners} />
      <Field name="name" label="Limit" options={limit === undefined ? names : [limit.name]} />
      <Field
        name="value"
        label="Value"
        type="number"
        range={[-1]}
        value={limit?.value.toString()}
        hint="0 allows none, and -1 removes the limit."
        isRequired
      />
    </Confirm>
  );
}

type TopicPermission = Readonly<Record<"user" | "vhost" | "exchange" | "write" | "read", string>>;
type TopicProps = Readonly<Record<"users" | "vhosts", readonly string[]>>;

const describe = ({ user, exchange, vhost }: TopicPermission): string =>
  `the topic permission of ${user} for ${exchange} in ${vhost}`;

const TOPIC_COLUMNS: readonly Column<TopicPermission>[] = [
  { title: "User", cell: ({ user }) => user },
  { title: "Virtual host", cell: ({ vhost }) => vhost },
  { title: "Exchange", cell: ({ exchange }) => exchange },
  { title: "Write", cell: ({ write }) => <code>{write}</code> },
  { title: "Read", cell: ({ read }) => <code>{read}</code> },
  // Without an exchange, the path would name all of the user's topic permissions.
  actionsColumn(
    (each) =>
      each.exchange !== "" && (
        <div class="actions">
          <EditTopicPermission users={[each.user]} vhosts={[each.vhost]} permission={each} />
          <Remove
            what={describe(each)}
            path={pathOf("topic-permissions", each.vhost, each.user, each.exchange)}
            owners={[userNamed(each.user), vhostNamed(each.vhost)]}
            stake={() => accessStake(each.user, each.vhost)}
            check={async () => {
              const all = await find<readonly TopicPermission[]>(pathOf("topic-permissions", each.vhost, each.user));
              checkSame(
                describe(each),
                each,
                all?.find(({ exchange }) => exchange === each.exchange),
              );
            }}
            warning="The user may then use every routing key on this exchange."
          />
        </div>
      ),
  ),
];

export function TopicPermissions(props: TopicProps): JSX.Element {
  const live = useLive<readonly TopicPermission[]>("topic-permissions", 0);
  return (
    <Section title="Topic permissions" tools={<EditTopicPermission {...props} />}>
      <LiveTable
        live={live}
        caption="Topic permissions"
        columns={TOPIC_COLUMNS}
        items={live.data}
        none="No topic permissions are set, so every routing key is allowed."
      />
    </Section>
  );
}

function EditTopicPermission({
  users,
  vhosts,
  permission,
}: TopicProps & { readonly permission?: TopicPermission }): JSX.Element {
  const title = permission === undefined ? "Restrict routing keys" : `Edit ${describe(permission)}`;
  return (
    <Confirm
      label={permission === undefined ? title : "Edit"}
      name={title}
      heading={permission === undefined ? "Restrict" : "Edit"}
      what={permission === undefined ? "routing keys" : describe(permission)}
      stake={(form) => accessStake(form.text("user"), form.text("vhost"))}
      owners={CHOSEN_OWNERS}
      verb="Save"
      tag="administrator"
      run={async (form) => {
        const [user, vhost, exchange] = [form.text("user"), form.text("vhost"), form.text("exchange")];
        const body = { exchange, write: form.text("write"), read: form.text("read") };
        await save<readonly TopicPermission[]>(pathOf("topic-permissions", vhost, user), body, (all) => {
          const present = all?.find((each) => each.exchange === exchange);
          checkUnchanged(`topic permission of ${user} for ${exchange}`, permission, present);
        });
        return `Saved the topic permission of ${user}.`;
      }}
    >
      <Field name="user" label="User" options={users} />
      <Field name="vhost" label="Virtual host" options={vhosts} />
      <Field
        name="exchange"
        label="Topic exchange"
        value={permission?.exchange}
        isRequired
        isFixed={permission !== undefined}
      />
      <Field
        name="write"
        label="Write"
        value={permission?.write ?? ".*"}
        hint="A regular expression for the keys that the user may publish with."
      />
      <Field
        name="read"
        label="Read"
        value={permission?.read ?? ".*"}
        hint="A regular expression for the keys that the user may bind with."
      />
    </Confirm>
  );
}

/** The administrators' views: users and their permissions, and virtual hosts. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { pathOf, send } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { checkInstance, checkUnchanged, findIn, save } from "../api/changes.ts";
import { useLive } from "../api/live.ts";
import { actionsColumn, type Column, LiveTable, Section, Table, Waiting } from "../components/table.tsx";
import { Action } from "../dialogs/action.tsx";
import { Confirm, Remove } from "../dialogs/confirm.tsx";
import { Checks, Field } from "../dialogs/fields.tsx";
import { CHOSEN_OWNERS, userNamed, vhostNamed } from "../dialogs/owners.ts";
import { accessStake, revocationStake } from "../dialogs/stakes/clients.ts";
import { vhostStake } from "../dialogs/stakes/topology.ts";
import { linkTo } from "../route.ts";
import { Limits, TopicPermissions } from "./restrictions.tsx";

interface User {
  readonly name: string;
  readonly tags: readonly string[];
  /** Its salt tells a user from an earlier one of that name. */
  readonly password_hash: string;
}

interface VirtualHost {
  readonly name: string;
  readonly instance?: number;
}

type Permission = Readonly<Record<"user" | "vhost" | (typeof RIGHTS)[number], string>>;

const USERS = "users?columns=name,tags,password_hash";
const NO_NAMES = "^$";
const RIGHTS = ["configure", "write", "read"] as const;

const LOGIN_TAGS = ["management", "policymaker", "monitoring", "administrator"];

const TAGS: ReadonlyMap<string, string> = new Map([
  ["management", "may log in to this page"],
  ["policymaker", "may also set policies and shovels"],
  ["monitoring", "may log in, and see all connections and the storage"],
  ["administrator", "may do all of that, and manage users and Service Bus"],
  ["impersonator", "may publish with another user's id"],
]);

export function Users({ vhosts }: { readonly vhosts: readonly string[] }): JSX.Element {
  if (useCapabilities().users) return <StoredUsers vhosts={vhosts} />;
  return (
    <p class="card">
      This broker has no stored users. Start the gateway with <code>AMQP_USER=NAME:PASSWORD</code> to manage users here.
    </p>
  );
}

function StoredUsers({ vhosts }: { readonly vhosts: readonly string[] }): JSX.Element {
  const users = useLive<readonly User[]>(USERS, 0);
  const permissions = useLive<readonly Permission[]>("permissions", 0);
  const hasProfile = useCapabilities().policies;
  // An open dialog keeps its choices, so none may open before they are known.
  const isLoading = users.data === undefined || vhosts.length === 0;
  if (isLoading && users.error === undefined) return <Waiting error={undefined} />;
  const names = users.data?.map(({ name }) => name) ?? [];
  const userColumns: readonly Column<User>[] = [
    { title: "Name", cell: ({ name }) => name },
    { title: "Tags", cell: ({ tags }) => tags.join(", ") },
    // Only commands change a protected user.
    actionsColumn(
      (user) =>
        !user.tags.includes("protected") && (
          <div class="actions">
            <EditUser user={user} />
            <Remove
              what={`the user ${user.name}`}
              path={pathOf("users", user.name)}
              shown={user}
              stake={() => revocationStake(user.name)}
              warning="Its limits and topic permissions will be deleted too."
            />
          </div>
        ),
    ),
  ];
  const permissionColumns: readonly Column<Permission>[] = [
    { title: "User", cell: ({ user }) => user },
    { title: "Virtual host", cell: ({ vhost }) => vhost },
    { title: "Configure", cell: ({ configure }) => <code>{configure}</code> },
    { title: "Write", cell: ({ write }) => <code>{write}</code> },
    { title: "Read", cell: ({ read }) => <code>{read}</code> },
    actionsColumn((each) => (
      <div class="actions">
        <EditPermission users={[each.user]} vhosts={[each.vhost]} granted={[each]} permission={each} />
        <Remove
          what={`the access of ${each.user} to ${each.vhost}`}
          path={pathOf("permissions", each.vhost, each.user)}
          shown={each}
          owners={[userNamed(each.user), vhostNamed(each.vhost)]}
          stake={() => revocationStake(each.user, each.vhost)}
        />
      </div>
    )),
  ];
  return (
    <>
      <section>
        <div class="tools">
          <EditUser />
        </div>
        <LiveTable live={users} caption="Users" columns={userColumns} items={users.data} none="No users." />
      </section>
      <Section
        title="Permissions"
        tools={permissions.data && <EditPermission users={names} vhosts={vhosts} granted={permissions.data} />}
      >
        <LiveTable
          live={permissions}
          caption="Permissions"
          columns={permissionColumns}
          items={permissions.data}
          none="No permissions have been granted."
        />
      </Section>
      {hasProfile && <TopicPermissions users={names} vhosts={vhosts} />}
      <Limits kind="user" owners={names} />
    </>
  );
}

function EditUser({ user }: { readonly user?: User }): JSX.Element {
  const title = user === undefined ? "New user" : `Edit the user ${user.name}`;
  return (
    <Confirm
      label={user === undefined ? title : "Edit"}
      name={title}
      isPrimary={user === undefined}
      heading={user === undefined ? "New" : "Edit"}
      what={user === undefined ? "user" : `the user ${user.name}`}
      stake={async () =>
        user === undefined ? ["A new user has no access until you grant it."] : accessStake(user.name)
      }
      verb="Save"
      tag="administrator"
      run={async (form) => {
        if (form.text("name").includes(":") && form.list("tags").some((tag) => LOGIN_TAGS.includes(tag)))
          throw new Error(
            "A user whose name has a colon cannot log in over HTTP: choose another name, or no such tag.",
          );
        const password = form.text("password") === "" ? {} : { password: form.text("password") };
        const loginOf = (each: User | undefined) => each && [each.tags, each.password_hash];
        await save<User>(pathOf("users", form.text("name")), { tags: form.list("tags"), ...password }, (present) =>
          checkUnchanged(`user ${form.text("name")}`, loginOf(user), loginOf(present)),
        );
        return `Saved the user ${form.text("name")}.`;
      }}
    >
      <Field name="name" label="Name" value={user?.name} isRequired isFixed={user !== undefined} />
      <Field
        name="password"
        label="Password"
        type="password"
        isRequired={user === undefined}
        hint={user && "Leave empty to keep the password."}
      />
      <Checks name="tags" label="Tags" options={TAGS} checked={user?.tags ?? []} />
      <p>An application needs no tag, only access to a virtual host.</p>
    </Confirm>
  );
}

interface EditPermissionProps {
  readonly users: readonly string[];
  readonly vhosts: readonly string[];
  readonly granted: readonly Permission[];
  readonly permission?: Permission;
}

function EditPermission({ permission, ...choices }: EditPermissionProps): JSX.Element {
  const title =
    permission === undefined ? "Grant access" : `Edit the access of ${permission.user} to ${permission.vhost}`;
  return (
    <Confirm
      label={permission === undefined ? title : "Edit"}
      name={title}
      heading={permission === undefined ? "Grant" : "Edit"}
      what={permission === undefined ? "access" : `the access of ${permission.user} to ${permission.vhost}`}
      stake={(form) => accessStake(form.text("user"), form.text("vhost"))}
      owners={CHOSEN_OWNERS}
      verb="Save"
      tag="administrator"
      run={async (form) => {
        const [user, vhost] = [form.text("user"), form.text("vhost")];
        const shown = choices.granted.find((each) => each.user === user && each.vhost === vhost);
        const rightsOf = (permission: Permission | undefined) => permission && RIGHTS.map((right) => permission[right]);
        const patterns = Object.fromEntries(RIGHTS.map((right) => [right, form.text(right)]));
        await save<Permission>(pathOf("permissions", vhost, user), patterns, (present) =>
          checkUnchanged(`access of ${user} to ${vhost}`, rightsOf(shown), rightsOf(present)),
        );
        return `Saved the access of ${user}.`;
      }}
    >
      <PermissionFields {...choices} />
      <p>
        As in RabbitMQ, the right to read a queue includes purging it, and a user with the tag management can list all
        queues and exchanges of the virtual host, whatever these patterns are.
      </p>
    </Confirm>
  );
}

/** Shows the present rights of the chosen user in the chosen virtual host, except in a field that was typed in. */
function PermissionFields({ users, vhosts, granted }: EditPermissionProps): JSX.Element {
  const [user, setUser] = useState(users[0]);
  const [vhost, setVhost] = useState(vhosts[0]);
  const present = granted.find((each) => each.user === user && each.vhost === vhost);
  return (
    <>
      <Field name="user" label="User" options={users} onChoice={setUser} />
      <Field name="vhost" label="Virtual host" options={vhosts} onChoice={setVhost} />
      {RIGHTS.map((right) => (
        <Field
          key={right}
          name={right}
          label={right.replace(/./, (letter) => letter.toUpperCase())}
          value={present?.[right] ?? NO_NAMES}
          hint={right === "read" ? ".* for all names, ^$ for none, or ^(orders|invoices)$" : undefined}
        />
      ))}
    </>
  );
}

export function VirtualHosts(): JSX.Element {
  const isEditable = useCapabilities().policies;
  const live = useLive<readonly VirtualHost[]>("vhosts?columns=name,instance", 0);
  const { data: vhosts } = live;
  if (vhosts === undefined) return <Waiting error={live.error} />;
  const columns: readonly Column<VirtualHost>[] = [
    { title: "Name", cell: ({ name }) => <a href={linkTo("queues", name)}>{name}</a> },
    actionsColumn(
      ({ name, instance }) =>
        name !== "/" && (
          <Remove
            what={`the virtual host ${name}`}
            path={pathOf("vhosts", name)}
            stake={() => vhostStake(name)}
            check={() => checkInstance(`the virtual host ${name}`, pathOf("vhosts", name), { instance })}
            warning="All its queues, messages, exchanges and settings will be deleted, and its connections closed."
            tag="administrator"
          />
        ),
    ),
  ];
  return (
    <>
      <div class="tools">
        {isEditable && (
          <Action
            label="New virtual host"
            isPrimary
            title="New virtual host"
            verb="Create"
            tag="administrator"
            run={async (form) => {
              const name = form.text("name");
              checkUnchanged(`virtual host ${name}`, undefined, await findIn("vhosts?columns=name", { name }));
              await send("PUT", pathOf("vhosts", name));
              return `Created the virtual host ${name}.`;
            }}
          >
            <Field name="name" label="Name" isRequired />
          </Action>
        )}
      </div>
      <Table caption="Virtual hosts" columns={isEditable ? columns : columns.slice(0, 1)} items={vhosts} none="" />
      {isEditable && <Limits kind="vhost" owners={vhosts.map(({ name }) => name)} />}
    </>
  );
}

/** The policies and operator policies of a virtual host. */

import type { JSX } from "preact";
import { pathOf } from "../api/api.ts";
import { checkUnchanged, deletedBy, save } from "../api/changes.ts";
import { useLive } from "../api/live.ts";
import { ChooseVhost, isOfAll, vhostColumn } from "../components/columns.tsx";
import { actionsColumn, type Column, LiveTable } from "../components/table.tsx";
import { Action } from "../dialogs/action.tsx";
import { Entries } from "../dialogs/entries.tsx";
import { Field } from "../dialogs/fields.tsx";
import { OPERATOR_POLICY_KEYS, POLICY_KEYS } from "../dialogs/keys.ts";
import { Remove } from "../dialogs/topology-actions.tsx";
import type { Route } from "../route.ts";
import { named } from "../words.ts";

interface Policy {
  readonly vhost: string;
  readonly name: string;
  readonly pattern: string;
  readonly "apply-to": string;
  readonly priority: number;
  readonly definition: Readonly<Record<string, unknown>>;
}

interface Kind {
  readonly vhost: string;
  readonly isOperator: boolean;
}

export function Policies({ route, vhost }: { readonly route: Route; readonly vhost: string }): JSX.Element {
  return (
    <>
      <PolicyTable route={route} vhost={vhost} isOperator={false} />
      <section>
        <h2>Operator policies</h2>
        <PolicyTable route={route} vhost={vhost} isOperator />
      </section>
    </>
  );
}

function describe({ vhost, isOperator }: Kind): { path: string; noun: string; tag: string } {
  return isOperator
    ? { path: pathOf("operator-policies", vhost), noun: "operator policy", tag: "administrator" }
    : { path: pathOf("policies", vhost), noun: "policy", tag: "policymaker" };
}

function PolicyTable({ route, ...kind }: Kind & { readonly route: Route }): JSX.Element {
  const { path, noun, tag } = describe(kind);
  const [list = ""] = path.split("/");
  const { data, error } = useLive<readonly Policy[]>(isOfAll(route) ? list : path, 10_000);
  const columns: readonly Column<Policy>[] = [
    { title: "Name", cell: ({ name }) => name },
    ...vhostColumn(route),
    { title: "Pattern", cell: ({ pattern }) => <code>{pattern}</code> },
    { title: "Applies to", cell: (policy) => policy["apply-to"] },
    { title: "Priority", isNumber: true, cell: ({ priority }) => priority },
    { title: "Definition", cell: ({ definition }) => <span class="long">{named(definition)}</span> },
    actionsColumn((policy) => (
      <div class="actions">
        <EditPolicy kind={{ ...kind, vhost: policy.vhost }} policy={policy} />
        <Remove
          what={`the ${noun} ${policy.name}`}
          path={pathOf(list, policy.vhost, policy.name)}
          warning="If another policy then applies to a queue, its limits can remove messages."
          tag={tag}
        />
      </div>
    )),
  ];
  return (
    <>
      <div class="tools">{isOfAll(route) ? <ChooseVhost /> : <EditPolicy kind={kind} />}</div>
      <LiveTable
        live={{ data, error }}
        caption={kind.isOperator ? "Operator policies" : "Policies"}
        columns={columns}
        items={data}
        none={
          kind.isOperator
            ? "No operator policies. They set limits that users cannot raise."
            : "No policies. A policy applies settings to all queues or exchanges that match a pattern."
        }
      />
    </>
  );
}

function EditPolicy({ kind, policy }: { readonly kind: Kind; readonly policy?: Policy }): JSX.Element {
  const { path, noun, tag } = describe(kind);
  const title = policy === undefined ? `New ${noun}` : `Edit the ${noun} ${policy.name}`;
  const targets = [
    ...(kind.isOperator ? [] : ["all", "exchanges"]),
    "queues",
    "classic_queues",
    "quorum_queues",
    "streams",
  ];
  return (
    <Action
      label={policy === undefined ? title : "Edit"}
      name={title}
      title={title}
      verb="Save"
      isPrimary={policy === undefined && !kind.isOperator}
      tag={tag}
      run={async (form) => {
        const name = form.text("name");
        const body = {
          pattern: form.text("pattern"),
          "apply-to": form.text("target"),
          priority: Number(form.text("priority")),
          definition: form.object("definition"),
        };
        const response = await save(`${path}/${pathOf(name)}`, body, (present) =>
          checkUnchanged(`${noun} ${name}`, policy, present),
        );
        return `Saved the ${noun} ${name}.${deletedBy(response)}`;
      }}
    >
      <Field name="name" label="Name" value={policy?.name} isRequired isFixed={policy !== undefined} />
      <Field name="pattern" label="Pattern" value={policy?.pattern} hint="A regular expression for names." isRequired />
      <Field name="target" label="Applies to" value={policy?.["apply-to"]} options={targets} />
      <Field name="priority" label="Priority" type="number" value={`${policy?.priority ?? 0}`} />
      <Entries
        name="definition"
        label="Definition"
        keys={kind.isOperator ? OPERATOR_POLICY_KEYS : POLICY_KEYS}
        value={policy?.definition}
        other="key"
      />
      <p>
        Lowering a limit can immediately remove messages from the matching queues. A queue expiry deletes the unused
        ones with their messages.
      </p>
    </Action>
  );
}

/** The policies and operator policies of a virtual host. */

import type { JSX } from "preact";
import { pathOf } from "../api/api.ts";
import { checkUnchanged, deletedBy, save } from "../api/changes.ts";
import { useLive } from "../api/live.ts";
import { ChooseVhost, isOfAll, vhostColumn } from "../components/columns.tsx";
import { actionsColumn, type Column, LiveTable } from "../components/table.tsx";
import { Confirm, Remove } from "../dialogs/confirm.tsx";
import { Entries } from "../dialogs/entries.tsx";
import { Field, type Form } from "../dialogs/fields.tsx";
import { OPERATOR_POLICY_KEYS, POLICY_KEYS } from "../dialogs/keys.ts";
import { vhostNamed } from "../dialogs/owners.ts";
import {
  comingExpiries,
  type Policy,
  type PolicyList,
  policyRemovalStake,
  policyStake,
} from "../dialogs/stakes/policies.ts";
import type { Route } from "../route.ts";
import { named } from "../words.ts";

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

function describe({ isOperator }: Kind): { list: PolicyList; noun: string; tag: string } {
  return isOperator
    ? { list: "operator-policies", noun: "operator policy", tag: "administrator" }
    : { list: "policies", noun: "policy", tag: "policymaker" };
}

function PolicyTable({ route, ...kind }: Kind & { readonly route: Route }): JSX.Element {
  const { list, noun, tag } = describe(kind);
  const { data, error } = useLive<readonly Policy[]>(isOfAll(route) ? list : pathOf(list, kind.vhost), 10_000);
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
          shown={policy}
          owners={[vhostNamed(policy.vhost)]}
          stake={() => policyRemovalStake(list, policy)}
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
  const { list, noun, tag } = describe(kind);
  const title = policy === undefined ? `New ${noun}` : `Edit the ${noun} ${policy.name}`;
  const targets = [
    ...(kind.isOperator ? [] : ["all", "exchanges"]),
    "queues",
    "classic_queues",
    "quorum_queues",
    "streams",
  ];
  const { vhost } = kind;
  const read = (form: Form): Policy => ({
    vhost,
    name: form.text("name"),
    pattern: form.text("pattern"),
    "apply-to": form.text("target"),
    priority: form.number("priority") ?? 0,
    definition: form.object("definition"),
  });
  return (
    <Confirm
      label={policy === undefined ? title : "Edit"}
      name={title}
      heading={policy === undefined ? "New" : "Edit"}
      what={policy === undefined ? noun : `the ${noun} ${policy.name}`}
      stake={async (form) => policyStake(list, read(form))}
      verb="Save"
      owners={[vhostNamed(vhost)]}
      isPrimary={policy === undefined && !kind.isOperator}
      tag={tag}
      run={async (form) => {
        const wanted = read(form);
        const { vhost: _, name, ...body } = wanted;
        // Afterwards, a queue may have expired already.
        const expiries = await comingExpiries(list, wanted);
        const response = await save(pathOf(list, vhost, name), body, (present) =>
          checkUnchanged(`${noun} ${name}`, policy, present),
        );
        return `Saved the ${noun} ${name}.${deletedBy(response)}${expiries}`;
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
    </Confirm>
  );
}

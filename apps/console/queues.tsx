/** The queues of a virtual host, and one of them with its history, messages, bindings and consumers. */

import type { JSX } from "preact";
import { Action } from "./action.tsx";
import { type Binding, type Consumer, pathOf, type Queue, type QueueDetails, send } from "./api.ts";
import { Badges } from "./badges.tsx";
import { AGE, ChooseVhost, IN_AND_OUT, isOfAll, NameLink, SIZE, sizeOf, vhostColumn } from "./columns.tsx";
import { ConnectionLink } from "./connections.tsx";
import { Delayed } from "./delayed.tsx";
import { TroubleMarks } from "./health.tsx";
import { QueueHistory } from "./history.tsx";
import { Holders } from "./holders.tsx";
import { useLive } from "./live.ts";
import { Messages } from "./messages.tsx";
import { linkTo, type Route } from "./route.ts";
import { type Column, List, noneOf, Pairs, Table, Totals, Trouble, Waiting } from "./table.tsx";
import { Bind, DeclareQueue, Publish, Remove, Unbind } from "./topology-actions.tsx";
import { count, duration, json, messages, named } from "./words.ts";

type Listed = Queue & { readonly message_age?: number };

function age(seconds: number | null | undefined): string {
  return typeof seconds === "number" ? duration(Date.now() - 1000 * seconds) : "";
}

export function Queues({ route, vhost }: { readonly route: Route; readonly vhost: string }): JSX.Element {
  const columns: readonly Column<Listed>[] = [
    {
      title: "Name",
      sort: "name",
      cell: (queue) => (
        <>
          <NameLink href={linkTo("queues", queue.vhost, queue.name)} name={queue.name} />
          <TroubleMarks of={{ vhost: queue.vhost, queue: queue.name }} />
        </>
      ),
    },
    ...vhostColumn(route),
    { title: "Ready", sort: "messages_ready", isNumber: true, cell: (queue) => count(queue.messages_ready) },
    {
      title: "Unacknowledged",
      sort: "messages_unacknowledged",
      isNumber: true,
      cell: (queue) => count(queue.messages_unacknowledged),
    },
    { title: "Consumers", sort: "consumers", isNumber: true, cell: ({ consumers }) => count(consumers) },
    SIZE,
    ...IN_AND_OUT,
    AGE,
    { title: "Features", isWide: true, cell: (queue) => <Features queue={queue} /> },
  ];
  return (
    <List
      route={route}
      path={isOfAll(route) ? "queues" : pathOf("queues", vhost)}
      what="queues"
      columns={columns}
      fields={FIELDS}
      none={`There are no queues${isOfAll(route) ? "" : ` in virtual host ${vhost}`} yet: clients declare them.`}
    >
      {isOfAll(route) ? <ChooseVhost /> : <DeclareQueue vhost={vhost} />}
    </List>
  );
}

const FIELDS =
  "name,vhost,type,durable,exclusive,auto_delete,arguments,policy,operator_policy,effective_policy_definition,overruled_settings,messages_ready,messages_unacknowledged,consumers,message_stats,message_age,message_bytes";

/** The declared arguments and the values that a policy gives the queue: those that apply, or the others. */
function settingsOf(queue: Queue, isApplied: boolean = true): readonly (readonly [string, unknown])[] {
  const { arguments: args, effective_policy_definition: policy, overruled_settings: overruled = [] } = queue;
  return Object.entries({ ...args, ...policy }).filter(
    ([name, value]) => (name !== "x-queue-type" || value !== "classic") && overruled.includes(name) !== isApplied,
  );
}

function Features({ queue }: { readonly queue: Queue }): JSX.Element {
  const { durable, exclusive, auto_delete: autoDelete, policy, operator_policy: operatorPolicy } = queue;
  const flags = {
    ...{ transient: !durable, exclusive, "auto-delete": autoDelete },
    ...{ [`policy ${policy}`]: policy !== null, [`operator policy ${operatorPolicy}`]: operatorPolicy !== null },
  };
  return <Badges flags={flags} values={Object.fromEntries(settingsOf(queue))} />;
}

export function QueuePage({ route, vhost, name }: { route: Route; vhost: string; name: string }): JSX.Element {
  const path = pathOf("queues", vhost, name);
  const { data, error } = useLive<QueueDetails>(path, 2_000);
  const bindings = useLive<readonly Binding[]>(`${path}/bindings`, 10_000);
  if (data === undefined) return <Waiting error={error} />;
  const [settings, overruled] = [settingsOf(data), settingsOf(data, false)];
  const policies = [data.policy, data.operator_policy].filter((policy) => policy !== null);
  const numbers: readonly (readonly [string, string])[] = [
    ["Ready", count(data.messages_ready)],
    ["Unacknowledged", count(data.messages_unacknowledged)],
    ["Consumers", count(data.consumers)],
    ["Size", sizeOf(data)],
    ["Oldest message", age(data.head_message_timestamp) || "none"],
  ];
  return (
    <>
      <Trouble error={error} />
      <div class="tools">
        <span>
          {data.type} queue{data.owner_gateway ? `, owned by ${data.owner_gateway}` : ""}
        </span>
        <Features queue={data} />
        <div class="actions end">
          <Publish vhost={vhost} exchange="amq.default" queue={name} />
          {data.type !== "stream" && (
            <Action
              label="Purge"
              title={`Purge the queue ${name}?`}
              verb="Purge"
              isDestructive
              run={async () => {
                await send("DELETE", `${path}/contents`);
                return `Purged the queue ${name}.`;
              }}
            >
              <p>This deletes all ready messages, now {count(data.messages_ready)}, and cannot be undone.</p>
            </Action>
          )}
          <Remove
            label="Delete queue"
            what={`the queue ${name}`}
            path={path}
            warning={`Its bindings and ${data.messages_ready === null ? "messages" : messages(data.messages_ready + data.messages_unacknowledged)} are lost.`}
            next={linkTo("queues", vhost)}
          />
        </div>
      </div>
      <Totals totals={numbers} />
      <QueueHistory path={path} />
      <Messages
        route={route}
        source={{
          path,
          isServiceBus: false,
          unacked: data.messages_unacknowledged,
          isFixed: data.type === "stream",
          linkToOrigin: (origin) => linkTo("queues", vhost, origin),
        }}
      />
      {data.holders.length > 0 && <Holders vhost={vhost} holders={data.holders} />}
      <Delayed path={path} />
      <section>
        <div class="tools">
          <h2>Bindings</h2>
          <Bind vhost={vhost} queue={name} />
        </div>
        <Trouble error={bindings.error} />
        <Table
          caption="Bindings"
          columns={bindingColumns(vhost)}
          items={bindings.data ?? []}
          none={noneOf(bindings, "There are none.")}
        />
      </section>
      <section>
        <h2>Consumers</h2>
        <Table
          caption="Consumers"
          columns={consumerColumns(vhost)}
          items={data.consumer_details}
          none="Nobody consumes this queue: its messages wait."
          isStacked
        />
      </section>
      {settings.length > 0 && (
        <section>
          <h2>Arguments and policy</h2>
          {policies.length > 0 && (
            <p>
              Policy: <a href={linkTo("policies", vhost)}>{policies.join(", ")}</a>
            </p>
          )}
          <Pairs pairs={settings} />
          {overruled.length > 0 && <p class="faint">Overruled: {named(Object.fromEntries(overruled))}</p>}
        </section>
      )}
    </>
  );
}

function bindingColumns(vhost: string): readonly Column<Binding>[] {
  return [
    { title: "Exchange", cell: ({ source }) => <ExchangeLink vhost={vhost} name={source} /> },
    { title: "Key", cell: (binding) => <code>{binding.routing_key}</code> },
    { title: "Arguments", cell: (binding) => json(binding.arguments) },
    { title: "Actions", isAction: true, cell: (binding) => <Unbind vhost={vhost} binding={binding} /> },
  ];
}

export function ExchangeLink({ vhost, name }: { readonly vhost: string; readonly name: string }): JSX.Element {
  return <a href={linkTo("exchanges", vhost, name || "amq.default")}>{name || "(default)"}</a>;
}

function consumerColumns(vhost: string): readonly Column<Consumer>[] {
  return [
    { title: "Tag", cell: (consumer) => consumer.consumer_tag },
    { title: "User", cell: ({ channel_details: channel }) => channel.user },
    {
      title: "Connection",
      cell: ({ channel_details: { connection_name: name } }) =>
        name.startsWith("shovel:") ? "a shovel" : <ConnectionLink vhost={vhost} name={name} />,
    },
    { title: "Unacknowledged", isNumber: true, cell: (consumer) => count(consumer.messages_unacknowledged) },
    { title: "Prefetch", isNumber: true, cell: ({ prefetch_count: most }) => (most === 0 ? "unlimited" : count(most)) },
    { title: "Acknowledgement", cell: ({ ack_required: acknowledges }) => (acknowledges ? "manual" : "automatic") },
  ];
}

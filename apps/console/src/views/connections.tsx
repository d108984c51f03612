/** The lists of connections and channels, and one connection with its channels. */

import type { JSX } from "preact";
import { type Channel, type Connection, pathOf, send } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { useLive } from "../api/live.ts";
import { IN_AND_OUT, isOfAll, rateColumn, totalOf, UNACKED, vhostColumn } from "../components/columns.tsx";
import { type Line, LiveRates, UNROUTABLE } from "../components/history.tsx";
import { ConnectionLink } from "../components/links.tsx";
import { Absent, type Column, Facts, List, LiveTable, numberColumn, Trouble } from "../components/table.tsx";
import { Confirm } from "../dialogs/confirm.tsx";
import { connectionStake } from "../dialogs/stakes/clients.ts";
import { linkTo, type Route } from "../route.ts";
import { count, duration } from "../words.ts";

interface ListedProps {
  readonly route: Route;
  readonly vhost: string;
}

export function Connections({ route, vhost }: ListedProps): JSX.Element {
  return (
    <List
      route={route}
      path={isOfAll(route) ? "connections" : `vhosts/${pathOf(vhost)}/connections`}
      what="connections"
      defaultSort="user_provided_name"
      columns={[
        {
          title: "Name",
          sort: "user_provided_name",
          cell: ({ name, vhost, user_provided_name: given }: Connection) => (
            <>
              {given !== undefined && <div>{given}</div>}
              <ConnectionLink vhost={vhost} name={name} />
            </>
          ),
        },
        ...vhostColumn(route),
        ...CONNECTIONS,
      ]}
      none={`No client is connected${isOfAll(route) ? "" : ` to virtual host ${vhost}`}.`}
    />
  );
}

const STATE_BADGES = { running: "badge good", blocking: "badge warn", blocked: "badge bad" } as const;

function State({ connection: { state, blocked_reason: reason } }: { readonly connection: Connection }): JSX.Element {
  return (
    <span>
      <span class={STATE_BADGES[state]}>{state}</span> {reason !== undefined && <small class="words">{reason}</small>}
    </span>
  );
}

const CONNECTIONS: readonly Column<Connection>[] = [
  { title: "State", sort: "state", cell: (connection) => <State connection={connection} /> },
  { title: "User", sort: "user", cell: ({ user }) => user },
  { title: "Protocol", sort: "protocol", cell: ({ protocol }) => <span class="whole">{protocol}</span> },
  { title: "Client", cell: ({ client_properties: { product = "" } }) => String(product) },
  numberColumn("Channels", "channels", ({ channels }) => count(channels)),
  UNACKED,
  ...IN_AND_OUT,
  numberColumn("Connected for", "connected_at", ({ connected_at: since }) => duration(Date.now() - since)),
];

export function Channels({ route, vhost }: ListedProps): JSX.Element {
  return (
    <List
      route={route}
      path={isOfAll(route) ? "channels" : `vhosts/${pathOf(vhost)}/channels`}
      what="channels"
      defaultSort="user_provided_name"
      columns={[
        {
          title: "Name",
          sort: "user_provided_name",
          cell: ({ name, vhost, user_provided_name: given, connection_details: connection }: Channel) => (
            <>
              {given !== undefined && <div>{given}</div>}
              <ConnectionLink vhost={vhost} name={connection.name} text={name.replace(/ -> \S+/, "")} />
            </>
          ),
        },
        ...vhostColumn(route),
        { title: "User", sort: "user", cell: ({ user }) => user },
        ...CHANNEL,
      ]}
      none={`No channel is open${isOfAll(route) ? "" : ` in virtual host ${vhost}`}.`}
    />
  );
}

const most = (prefetch: number): string => (prefetch === 0 ? "unlimited" : count(prefetch));

const CHANNEL: readonly Column<Channel>[] = [
  numberColumn("Consumers", "consumer_count", (channel) => count(channel.consumer_count)),
  numberColumn("Consumer prefetch", "prefetch_count", (channel) => most(channel.prefetch_count)),
  numberColumn("Channel prefetch", "global_prefetch_count", (channel) => most(channel.global_prefetch_count)),
  UNACKED,
  numberColumn("Unconfirmed", "messages_unconfirmed", (channel) =>
    channel.confirm ? count(channel.messages_unconfirmed) : "",
  ),
  ...IN_AND_OUT,
  rateColumn("Acks/s", "ack"),
  numberColumn("Discarded", "message_stats.drop_unroutable", (channel) => count(totalOf(channel, "drop_unroutable"))),
];

const LINES: readonly Line[] = [
  { label: "Published", of: "publish", color: "--blue" },
  { label: "Delivered", of: "deliver_get", color: "--green" },
  ...UNROUTABLE,
];

export function ConnectionPage({ vhost, name }: { readonly vhost: string; readonly name: string }): JSX.Element {
  const path = pathOf("connections", name);
  const live = useLive<Connection>(path, 5_000);
  const { data, error } = live;
  const me = useCapabilities().user;
  const channels = useLive<readonly Channel[]>(`${path}/channels`, 2_000);
  if (data === undefined) return <Absent what={`connection ${name}`} live={live} />;
  const { user, protocol, node, connected_at: since, client_properties: properties } = data;
  return (
    <>
      <Trouble error={error} />
      <div class="tools">
        <State connection={data} />
        <div class="actions end">
          <Confirm
            label="Close connection"
            what={`the connection of ${data.user_provided_name ?? user} from ${name.replace(/ -> .*/, "")}`}
            stake={() => connectionStake(name)}
            {...(user !== me && { tag: "administrator" })}
            verb="Close"
            isDestructive
            next={linkTo("connections", vhost)}
            run={async () => {
              await send("DELETE", path);
              return "Closed the connection.";
            }}
          >
            <p>
              Its unacknowledged messages are requeued. Its exclusive queues are deleted, and so are the auto-delete
              queues that have no other consumer.
            </p>
            {protocol === "AMQP 1.0" && (
              <p>Messages that a Service Bus SDK has locked return only when their locks expire.</p>
            )}
          </Confirm>
        </div>
      </div>
      <Facts
        title="Details"
        facts={{
          "Client name": data.user_provided_name,
          Protocol: protocol,
          User: user,
          Gateway: node,
          "Connected for": duration(Date.now() - since),
          "Heartbeat timeout": data.timeout ? `${data.timeout} s` : "none",
          TLS: data.ssl_protocol && `${data.ssl_protocol}, ${data.ssl_cipher}`,
          "Certificate subject": data.peer_cert_subject,
          "Certificate issuer": data.peer_cert_issuer,
          "Certificate validity": data.peer_cert_validity,
        }}
      />
      <LiveRates lines={LINES} of={data} />
      <section>
        <h2>Channels</h2>
        <LiveTable
          live={channels}
          caption="Channels"
          columns={[{ title: "Name", cell: ({ number }) => `Channel ${number}` }, ...CHANNEL]}
          items={channels.data}
          none="This connection has no channels."
        />
      </section>
      <Facts title="Client properties" facts={properties} />{" "}
    </>
  );
}

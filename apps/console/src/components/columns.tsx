/** The columns that several lists have. */

import type { JSX } from "preact";
import type { Binding, MessageStats, Point } from "../api/api.ts";
import { useCapabilities } from "../api/capabilities.ts";
import { linkTo, type Route } from "../route.ts";
import { count, duration, octets, rate } from "../words.ts";
import { type Column, numberColumn } from "./table.tsx";

/** Whether a list shows all virtual hosts. */
export const isOfAll = ({ query }: Route): boolean => query.has("all");

/** Empty unless the list shows all virtual hosts. */
export function vhostColumn(route: Route): readonly Column<{ readonly vhost: string }>[] {
  return isOfAll(route)
    ? [{ title: "Virtual host", sort: "vhost", cell: ({ vhost }) => <span class="whole">{vhost}</span> }]
    : [];
}

/** The queue or exchange to which a binding leads. */
export function destinationColumn(vhost: string): Column<Pick<Binding, "destination" | "destination_type">> {
  return {
    title: "Destination",
    cell: ({ destination, destination_type: type }) => (
      <a href={linkTo(`${type}s`, vhost, destination)}>
        {type === "queue" ? destination : `${destination} (exchange)`}
      </a>
    ),
  };
}

/** Stands in for the button that creates an item. */
export function ChooseVhost(): JSX.Element | null {
  return useCapabilities().read_only ? null : <span class="faint">Select a virtual host to create one.</span>;
}

type Rated = { readonly message_stats?: MessageStats | undefined };

/** The rates in `message_stats`, by the names of their counters. */
export function ratesOf(stats: MessageStats = {}): Point {
  return Object.fromEntries(
    Object.entries(stats).flatMap(([name, value]) =>
      typeof value === "object" ? [[name.replace(/_details$/, ""), value.rate]] : [],
    ),
  );
}

/** `of` is a name in `message_stats`. */
export function rateColumn(title: string, of: string): Column<Rated> {
  const cell = ({ message_stats: stats }: Rated): string => {
    const details = stats?.[`${of}_details`];
    return typeof details === "object" ? rate(details.rate) : "";
  };
  return numberColumn(title, `message_stats.${of}_details.rate`, cell);
}

/** `of` is a counter in `message_stats`. */
export const totalOf = ({ message_stats: stats }: Rated, of: string): number => Number(stats?.[of] ?? 0);

export const IN_AND_OUT: readonly Column<Rated>[] = [rateColumn("In/s", "publish"), rateColumn("Out/s", "deliver_get")];

type Holding = { readonly messages_unacknowledged: number };

export const UNACKED: Column<Holding> = numberColumn("Unacked", "messages_unacknowledged", (item) =>
  count(item.messages_unacknowledged),
);

type Sized = { readonly message_bytes?: number | undefined };

export const sizeOf = ({ message_bytes: bytes }: Sized): string => (bytes === undefined ? "…" : octets(bytes));

export const SIZE: Column<Sized> = numberColumn("Size", "message_bytes", sizeOf);

type Aged = { readonly message_age?: number | undefined };

export const ageOf = ({ message_age: age }: Aged): string | undefined =>
  age === undefined ? undefined : duration(1000 * age);

export const AGE: Column<Aged> = numberColumn("Oldest", "message_age", (item) => ageOf(item) ?? "");

/** A link whose text wraps after a separator, where it has one. */
export function NameLink({ href, name }: { readonly href: string; readonly name: string }): JSX.Element {
  // Without the label, a screen reader would read each place to wrap as a space.
  return (
    <a href={href} aria-label={name}>
      {name.split(/(?<=[._/:])/).map((part, place) => [place > 0 && <wbr key={place} />, part])}
    </a>
  );
}

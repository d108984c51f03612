/** The table of the page's views, in the order and groups of the sidebar. */
import type { JSX } from "preact";
import type { Capabilities } from "../api/api.ts";
import type { IconName } from "../components/icons.tsx";
import type { Route } from "../route.ts";
import { Users, VirtualHosts } from "./admin.tsx";
import { Check } from "./check.tsx";
import { Channels, ConnectionPage, Connections } from "./connections.tsx";
import { Definitions } from "./definitions.tsx";
import { Discards } from "./discards.tsx";
import { ExchangePage, Exchanges } from "./exchanges.tsx";
import { GetStarted } from "./get-started.tsx";
import { Overview } from "./overview.tsx";
import { Policies } from "./policies.tsx";
import { QueuePage, Queues } from "./queues.tsx";
import { Entities, EntityPage } from "./servicebus.tsx";
import { Shovels } from "./shovels.tsx";
import { Storage } from "./storage.tsx";

interface ViewProps {
  readonly route: Route;
  readonly vhost: string;
  readonly vhosts: readonly string[];
}

export interface View {
  /** The first part of the address. */
  readonly path: string;
  readonly title: string;
  readonly icon: IconName;
  readonly Content: (props: ViewProps) => JSX.Element;
  /** The noun for one item of a list, and the view of that item. */
  readonly item?: readonly [noun: string, content: (props: ViewProps & { readonly name: string }) => JSX.Element];
  /** The second part of the address is a virtual host. */
  readonly hasVhost?: boolean;
  readonly isOffered?: (capabilities: Capabilities) => boolean;
}

const isAdministrator = ({ tags }: Capabilities): boolean => tags.includes("administrator");

export const GROUPS: Readonly<Record<string, readonly View[]>> = {
  "": [
    { path: "", title: "Overview", icon: "pulse", Content: Overview },
    { path: "start", title: "Get started", icon: "play", Content: GetStarted },
  ],
  Messaging: [
    { path: "queues", title: "Queues", icon: "queue", Content: Queues, item: ["Queue", QueuePage], hasVhost: true },
    {
      path: "exchanges",
      title: "Exchanges",
      icon: "fork",
      Content: Exchanges,
      item: ["Exchange", ExchangePage],
      hasVhost: true,
    },
    {
      path: "servicebus",
      title: "Service Bus",
      icon: "envelope",
      Content: Entities,
      item: ["Entity", EntityPage],
      isOffered: ({ servicebus }) => servicebus,
    },
    { path: "discarded", title: "Discarded", icon: "bin", Content: Discards, hasVhost: true },
  ],
  Clients: [
    {
      path: "connections",
      title: "Connections",
      icon: "plug",
      Content: Connections,
      item: ["Connection", ConnectionPage],
      hasVhost: true,
    },
    { path: "channels", title: "Channels", icon: "arrows", Content: Channels, hasVhost: true },
  ],
  Configuration: [
    {
      path: "policies",
      title: "Policies",
      icon: "sliders",
      Content: Policies,
      hasVhost: true,
      isOffered: ({ policies }) => policies,
    },
    {
      path: "shovels",
      title: "Shovels",
      icon: "forward",
      Content: Shovels,
      hasVhost: true,
      isOffered: ({ policies, tags }) =>
        policies && tags.some((tag) => /^(policymaker|monitoring|administrator)$/.test(tag)),
    },
    { path: "admin", title: "Users", icon: "person", Content: Users, isOffered: isAdministrator },
    { path: "vhosts", title: "Virtual hosts", icon: "grid", Content: VirtualHosts, isOffered: isAdministrator },
    { path: "definitions", title: "Definitions", icon: "file", Content: Definitions, isOffered: isAdministrator },
  ],
  System: [
    { path: "storage", title: "Storage", icon: "disks", Content: Storage, isOffered: ({ storage }) => storage },
    { path: "check", title: "Check", icon: "tick", Content: Check, isOffered: ({ check }) => check },
  ],
};

const NOT_FOUND: View = {
  path: "",
  title: "Page not found",
  icon: "warning",
  Content: () => (
    <p>
      Go to the <a href="#/">overview</a>.
    </p>
  ),
};

export function viewOf({ parts: [first] }: Route): View {
  return (
    Object.values(GROUPS)
      .flat()
      .find(({ path }) => path === first) ?? NOT_FOUND
  );
}

/** The settings with which the gateway takes the place of Microsoft's Service Bus emulator. */

import type { Machine } from "@amqp/embedded-nats/util";
import { readAuthMode } from "../auth/users.ts";
import type { Gathered, Given } from "../sources/gather.ts";
import { read, toggle } from "../sources/values.ts";
import { hasServiceBus } from "./service-bus-config.ts";

const SHORT_LIVED = { DefaultMessageTimeToLive: "PT1H" } as const;
const RECEIVED = { ...SHORT_LIVED, MaxDeliveryCount: 3 } as const;

const subscription = (number: number, rule?: string, properties?: object): object => ({
  Name: `subscription.${number}`,
  Properties: RECEIVED,
  Rules: rule === undefined ? [] : [{ Name: rule, Properties: properties }],
});

/** The entities that the emulator has when no Config.json is mounted. */
const DEFAULT_NAMESPACE: object = {
  Name: "sbemulatorns",
  Queues: [{ Name: "queue.1", Properties: RECEIVED }],
  Topics: [
    {
      Name: "topic.1",
      Properties: SHORT_LIVED,
      Subscriptions: [
        subscription(1, "app-prop-filter-1", {
          FilterType: "Correlation",
          CorrelationFilter: { ContentType: "application/json" },
        }),
        subscription(2, "user-prop-filter-1", {
          FilterType: "Correlation",
          CorrelationFilter: { Properties: { prop1: "value1" } },
        }),
        subscription(3),
        subscription(4, "sql-filter-1", {
          FilterType: "Sql",
          SqlFilter: { SqlExpression: "sys.MessageId = '123456' AND userProp1 = 'value1'" },
          Action: { SqlExpression: "SET sys.To = 'Entity'" },
        }),
      ],
    },
  ],
};

/**
 * Applies AMQP_SERVICEBUS_EMULATOR and EMULATOR_HTTP_PORT. The former is left in the result only if it is in force.
 * @throws BadSetting
 */
export function withEmulatorSettings(
  { serviceBusEmulator: mode, ...own }: Gathered,
  env: Machine["env"],
): { readonly given: Gathered; readonly warnings: readonly string[] } {
  const given: Gathered = own;
  const warnings: string[] = [];
  if (mode !== undefined && toggle(mode)) {
    const obstacle = findObstacle(own);
    if (obstacle === undefined) applyMode(given, mode);
    else warnings.push(`${mode.from} has no effect because of ${obstacle.from}`);
  }
  const { EMULATOR_HTTP_PORT: text = "" } = env;
  // The default port is left to the gateway, which starts even if that one is taken.
  if (text !== "" && text !== "5300" && hasServiceBus(given))
    given.serviceBusAdminPort ??= { text, from: "EMULATOR_HTTP_PORT" };
  return { given, warnings };
}

/** A login, or Service Bus being turned off. */
function findObstacle(given: Gathered): Given | undefined {
  if (given.serviceBus !== undefined && !toggle(given.serviceBus)) return given.serviceBus;
  if (given.serviceBusKeys !== undefined) return given.serviceBusKeys;
  const auth = readAuthMode(given);
  return auth.text === "none" ? undefined : auth;
}

function applyMode(given: Gathered, mode: Given): void {
  const { from } = mode;
  given.serviceBusEmulator = mode;
  given.serviceBusConfig ??= { text: JSON.stringify({ UserConfig: { Namespaces: [DEFAULT_NAMESPACE] } }), from };
  if (given.serviceBusEmulatorKey?.isDefault === true) given.serviceBusEmulatorKey = { text: "remote", from };
  // A topic would show an exchange's messages to other machines.
  if (servesOnlyServiceBusRemotely(given)) given.serviceBusExchanges ??= { text: "", from };
}

/** `given` must be the result of {@link withEmulatorSettings}. @throws BadSetting */
export function servesOnlyServiceBusRemotely(given: Gathered): boolean {
  return given.serviceBusEmulator !== undefined && !read(given, "allowAnonymous");
}

/** Refuses every login. Only Service Bus clients are served, which prove their keys after they have connected. */
import type { VirtualHost } from "@amqp/core/ports";
import type { Authenticator } from "./authenticator.ts";

export function keysOnly(root: VirtualHost): Authenticator {
  return {
    serviceBusHost: root,
    authenticate: () => ({ refused: "only Service Bus keys are accepted: set AMQP_USER for other clients" }),
    join: (frontEnd) => root.join(frontEnd),
    leave: (frontEnd) => root.leave(frontEnd),
  };
}

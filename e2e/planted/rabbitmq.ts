// Faults in delivery times, pauses, profiles and the rights that belong to them.
import type { Faults } from "./fault.ts";

const PAUSE_TESTS = "e2e/queues/pause.profile.test.ts";
const GUARD = "packages/protocols/src/auth/users/guarded-virtual-host.ts";

export const RABBITMQ_FAULTS: Faults = {
  "delivery-time-is-ignored": {
    patches: [["packages/core/src/routing/planner.ts", "routes[0].deliveryTime !== undefined ||", ""]],
    file: "e2e/delays/delivery-time.profile.test.ts",
    title: "reads a long as RabbitMQ does",
    failure: "expected { ready: 1, waiting: +0 }",
  },
  "further-keys-are-ignored": {
    patches: [["packages/protocols/src/amqp10/links/further-routes.ts", "keys.length === 0", "keys.length >= 0"]],
    file: "e2e/amqp10/rabbitmq.test.ts",
    title: "gives each queue of its keys one copy",
    failure: "to have a length of 1",
  },
  "paused-queue-answers-a-get": {
    patches: [["packages/core/src/queue/owner/operations.ts", "!state.isPaused && ", ""]],
    file: PAUSE_TESTS,
    title: "a paused classic queue delivers nothing, and everything after the resume",
    failure: "a get on a paused queue",
  },
  "paused-queue-expires": {
    patches: [["packages/core/src/leader/expiry.ts", "isPaused ? undefined : policy?.expires", "policy?.expires"]],
    file: PAUSE_TESTS,
    title: "x-expires removes a paused queue only after its resume",
    failure: "the paused queue exists",
  },
  "pause-needs-no-right": {
    patches: [
      [GUARD, '(await this.#check("configure", "queue", name)) ?? this.#host.setPaused', "this.#host.setPaused"],
    ],
    file: "packages/protocols/test/rules/rights.test.ts",
    title: "pausing needs exactly: configure q",
    failure: "expected '' to be 'configure q'",
  },
  "another-user-takes-a-client-id": {
    patches: [["packages/core/src/gateways/claims.ts", "claim.user !== displaces", "displaces === undefined"]],
    file: "e2e/gateways/amqp10-identities.test.ts",
    title: "only the holder's own user takes a client id over",
    failure: "another user's connection",
  },
  "resumed-gateway-ignores-the-profile": {
    patches: [["packages/core/src/host/gateway-events.ts", "gateway.lease.requireSameNames();", ""]],
    file: "e2e/gateways/other-profile.test.ts",
    title: "exits if one with the RabbitMQ profile runs",
    failure: "the gateway serves again",
  },
};

// Faults in the checks of logins and rights.
import type { Faults } from "./fault.ts";

export const ACCESS_FAULTS: Faults = {
  "purge-needs-no-right": {
    patches: [
      [
        "packages/protocols/src/auth/users/guarded-virtual-host.ts",
        '(await this.#check("read", "queue", name)) ?? this.#host.purgeQueue',
        "this.#host.purgeQueue",
      ],
    ],
    file: "packages/protocols/test/rules/rights.test.ts",
    title: "purging needs exactly: read q",
    failure: "expected '' to be 'read q'",
  },
  "commit-checks-only-first-route": {
    patches: [
      ["packages/protocols/src/auth/users/guarded-virtual-host.ts", "[route, ...others].some(", "[route].some("],
    ],
    file: "packages/protocols/test/rules/admissions.test.ts",
    title: "needs the right to each route of a message",
    failure: "to be 'denied'",
  },
  "route-outlives-its-right": {
    patches: [["packages/protocols/src/auth/users/guarded-virtual-host.ts", "this.#permitted = undefined;", ""]],
    file: "packages/protocols/test/rules/rights.test.ts",
    title: "applies to a route that was permitted before",
    failure: "expected undefined to match object { code: 403 }",
  },
  "dead-letter-exchange-needs-no-right": {
    patches: [
      ["packages/protocols/src/auth/users/guarded-virtual-host.ts", ' ?? this.check("write", "exchange", target)', ""],
    ],
    file: "packages/protocols/test/rules/rights.test.ts",
    title: "declaring a queue with dead letters needs exactly: configure q, write x, read q",
    failure: "expected 'configure q, read q'",
  },
  "publish-trusts-rights-without-lease": {
    patches: [
      [
        "packages/protocols/src/auth/users/guarded-virtual-host.ts",
        "this.#held.length > 0 || !this.#root.holdsLease",
        "this.#held.length > 0",
      ],
    ],
    file: "packages/protocols/test/rules/admissions.test.ts",
    title: "cannot act while a lapsed lease may hide a change of rights",
    failure: "the publish: expected",
  },
  "token-audience-unchecked": {
    patches: [
      ["packages/protocols/src/auth/jwt.ts", "...(audience !== undefined && { audience: [...audience] }),", ""],
    ],
    file: "packages/protocols/test/auth/jwt.test.ts",
    title: "for another audience is refused",
    failure: "let in ada",
  },
  "clock-tolerance-extends-token": {
    patches: [["packages/protocols/src/auth/jwt.ts", "expiresAt <= Date.now()", "false"]],
    file: "packages/protocols/test/auth/jwt.test.ts",
    title: "that is over is refused",
    failure: "let in ada",
  },
  "token-renewal-changes-organization": {
    patches: [["packages/protocols/src/auth/jwt.ts", "fresh.namespace.org !== bearer.namespace.org", "false"]],
    file: "packages/protocols/test/rules/admissions.test.ts",
    title: "the renewal of ada@shop with the token ada@bank",
    failure: "expected { expiresAt:",
  },
  "open-nats-login-needs-no-password": {
    patches: [["packages/protocols/src/auth/nats.ts", "JSON.stringify([user, password])", "JSON.stringify([user])"]],
    file: "e2e/security/logins/open-nats-login.test.ts",
    title: "a wrong password is refused while the same user is connected",
    failure: "expected 'admitted'",
  },
  "keyless-client-learns-queue-names": {
    patches: [
      [
        "packages/protocols/src/amqp10/connection.ts",
        "if (this.#login.isServiceBusOnly) event.link.refuse",
        "if (false) event.link.refuse",
      ],
    ],
    file: "e2e/security/logins/servicebus-logins.test.ts",
    title: "with users, a key is served and a keyless client reaches nothing",
    failure: "to match object { Object (condition) }",
  },
  "amqp10-user-id-unchecked": {
    patches: [["packages/protocols/src/amqp10/links/publisher.ts", "if (foreign !== undefined)", "if (false)"]],
    file: "e2e/amqp10/logins.test.ts",
    title: "a required certificate names the client's user",
    failure: "expected 'accepted' to be 'rejected'",
  },
  "signature-covers-longer-names": {
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the text is source code
    patches: [["packages/servicebus/src/auth/sas.ts", "path.startsWith(`${scope}/`)", "path.startsWith(scope)"]],
    file: "packages/servicebus/test/auth/sas.test.ts",
    title: "covers an entity and the entities below it",
    failure: "expected true to be false",
  },
  "rest-receive-needs-only-send": {
    patches: [["packages/admin/src/http/servicebus/rest.ts", 'kind === "send" ? "Send" : "Listen"', '"Send"']],
    file: "apps/gateway/test/management/servicebus.test.ts",
    title: "sender asks DELETE q/messages/head, gets 401 and changes nothing",
    failure: "expected { status: 200",
  },
  "forwarding-target-needs-only-send": {
    patches: [
      [
        "packages/admin/src/http/servicebus/administration.ts",
        'own.authorize(String(token), remote, path, "Manage")',
        'own.authorize(String(token), remote, path, "Send")',
      ],
    ],
    file: "apps/gateway/test/management/servicebus.test.ts",
    title: "manager asks PUT new, gets 401 and changes nothing",
    failure: "expected { status: 201",
  },
  "http-session-outlives-its-user": {
    patches: [
      ["packages/admin/src/http/management/sessions.ts", "!(await session.isOutdated(client.allowsStale))", "true"],
    ],
    file: "packages/admin/test/sessions.test.ts",
    title: "a second request when the user was deleted",
    failure: "to be 'Login failed'",
  },
  "loopback-session-serves-other-machines": {
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the text is source code
    patches: [["packages/admin/src/http/management/sessions.ts", "${client.isLocal} ", ""]],
    file: "packages/admin/test/sessions.test.ts",
    title: "a second request when it comes from another machine",
    failure: "to be 'Login failed'",
  },
  "policies-need-no-tag": {
    patches: [["packages/admin/src/http/management/access.ts", 'tags: ["policymaker", "administrator"]', "tags: TAGS"]],
    file: "packages/admin/test/admission/requests.test.ts",
    title: 'the routes for the tag policymaker admit only ["policymaker","administrator"]',
    failure: "expected [ 'management', 'policymaker'",
  },
};

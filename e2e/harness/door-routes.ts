// Every HTTP route of the gateway, with what it needs. doors.test.ts tries each row.

/** Need no login. */
export const OPS_ROUTES: readonly string[] = [
  "/healthz",
  "/readyz",
  "/metrics",
  "/metrics/per-object",
  "/metrics/detailed",
];
export const PAGE_FILES: readonly string[] = ["/", "/page.js", "/sign-on.js", "/page.css", "/icon.svg", "/notices.txt"];

/** Exists only with the development identity, and needs its secret: development-identity.test.ts tries it. */
export const IDENTITY_ROUTE = "/msi/token";

/** Exists only with single sign-on, and needs a provider's code or refresh token: token-requests.test.ts tries it. */
export const TOKEN_ROUTE = "/api/auth/token";

const LOCK = "/orders/messages/1/00000000-0000-0000-0000-000000000000";

/** Need a token. */
export const SERVICE_BUS_ROUTES = {
  root: ["GET /"],
  namespace: ["GET /$namespaceinfo"],
  queues: ["GET /$Resources/Queues"],
  topics: ["GET /$Resources/Topics"],
  entity: ["GET /orders", "PUT /other", "DELETE /other"],
  subscriptions: ["GET /t/subscriptions"],
  subscription: ["GET /t/subscriptions/s", "PUT /t/subscriptions/s", "DELETE /t/subscriptions/s"],
  rules: ["GET /t/subscriptions/s/rules"],
  rule: ["GET /t/subscriptions/s/rules/r", "PUT /t/subscriptions/s/rules/r", "DELETE /t/subscriptions/s/rules/r"],
  send: ["POST /orders/messages"],
  lock: ["POST /orders/messages/head?timeout=0"],
  delete: ["DELETE /orders/messages/head?timeout=0"],
  settle: [`DELETE ${LOCK}`, `PUT ${LOCK}`, `POST ${LOCK}`],
  messages: ["DELETE /$messages"],
  everything: ["DELETE /$entities"],
  reset: ["POST /$reset", "POST /$reset?namespace=run-1"],
};

/** Reads `GET,PUT path` as one route for each method. */
const routes = (text: string): readonly string[] =>
  [...text.matchAll(/([A-Z,]+) (\S+)/g)].flatMap(([, methods = "", path]) =>
    methods.split(",").map((method) => `${method} ${path}`),
  );

/** All need a login, and a stored user needs more. */
export const MANAGEMENT_ROUTES: Readonly<Record<string, readonly string[]>> = {
  "the tag management": routes(`
    GET overview  GET overview/history  GET cluster-name  GET whoami  GET capabilities  GET feature-flags  GET vhosts
    GET connections  GET connections/*  GET connections/*/channels  GET vhosts/*/connections
    GET channels  GET channels/*  GET vhosts/*/channels  GET consumers  GET consumers/*  GET discards  GET discards/*
    GET discard-groups  GET discard-groups/*
    GET queues  GET queues/detailed  GET queues/*  GET queues/*/*  GET queues/*/*/bindings  GET queues/*/*/history
    GET exchanges  GET exchanges/*  GET exchanges/*/*  GET exchanges/*/*/route  GET exchanges/*/*/nats
    GET outlets  GET outlets/*
    GET exchanges/*/*/bindings/source  GET exchanges/*/*/bindings/destination
    GET bindings  GET bindings/*  GET bindings/*/e/*/q/*  GET bindings/*/e/*/q/*/*
    GET bindings/*/e/*/e/*  GET bindings/*/e/*/e/*/*
    GET policies  GET policies/*
    GET operator-policies  GET operator-policies/*
    GET connections/username/*  GET federation-links  GET federation-links/*
    GET health/checks/is-in-service  GET health/checks/ready-to-serve-clients  GET health/checks/certificate-expiration/*/*
    GET vhost-limits  GET vhost-limits/*  GET aliveness-test/*  GET healthchecks/node
    GET health/checks/alarms  GET health/checks/local-alarms  GET health/checks/virtual-hosts
    GET health/checks/port-listener/*  GET health/checks/protocol-listener/*  GET health/checks/node-is-quorum-critical`),
  "a right on the queue or exchange": routes(`
    PUT,DELETE queues/*/*  DELETE queues/*/*/contents  POST queues/*/*/get
    GET queues/*/*/peek  GET queues/*/*/dead-letters  POST queues/*/*/move  POST queues/*/*/discard
    PUT queues/*/*/pause  PUT queues/*/*/resume
    GET queues/*/*/count  POST queues/*/*/repair  GET queues/*/*/delayed  GET exchanges/*/*/delayed
    PUT,DELETE exchanges/*/*  POST exchanges/*/*/publish
    POST bindings/*/e/*/q/*  DELETE bindings/*/e/*/q/*/*  POST bindings/*/e/*/e/*  DELETE bindings/*/e/*/e/*/*`),
  "the tag policymaker": routes(`
    GET,PUT,DELETE policies/*/*  GET policies/*/*/preview  GET global-parameters  GET global-parameters/*
    GET parameters  GET parameters/*  GET parameters/*/*  GET,PUT,DELETE parameters/*/*/*
    GET mutes  GET mutes/*  PUT,DELETE mutes/*/*/*/*
    GET shovels  GET shovels/*  GET,DELETE shovels/vhost/*/*  DELETE shovels/vhost/*/*/restart
    PUT shovels/*/*/pause  PUT shovels/*/*/resume`),
  "the tag monitoring": routes(`
    GET nodes  GET nodes/*  GET nodes/*/memory  GET nodes/*/memory/relative
    GET storage  GET status  GET hints  GET servicebus  GET servicebus/*  GET servicebus/*/sessions  GET servicebus/*/match`),
  "the tag administrator": routes(`
    DELETE connections/*  GET,PUT,DELETE vhosts/*  GET,PUT,DELETE operator-policies/*/*  GET,POST definitions  GET,POST definitions/*
    GET operator-policies/*/*/preview  POST definitions-preview
    DELETE connections/username/*  PUT cluster-name  PUT,DELETE global-parameters/*  PUT feature-flags/*/enable
    GET,PUT,DELETE vhost-limits/*/*  GET user-limits  GET user-limits/*  GET,PUT,DELETE user-limits/*/*
    POST,DELETE vhosts/*/deletion/protection  PUT,DELETE outlets/*/*
    GET check  GET users/without-permissions  POST users/bulk-delete  POST auth/hash_password
    GET users  GET,PUT,DELETE users/*  GET users/*/permissions  GET users/*/topic-permissions
    GET permissions  GET,PUT,DELETE permissions/*/*  GET vhosts/*/permissions  GET vhosts/*/topic-permissions
    GET topic-permissions  GET,PUT,DELETE topic-permissions/*/*  DELETE topic-permissions/*/*/*
    PUT,DELETE servicebus/*  PUT,DELETE servicebus/*/rules/*  POST servicebus/*/send
    GET servicebus/*/count
    GET servicebus/*/peek  GET servicebus/*/dead-letters  POST servicebus/*/move  POST servicebus/*/discard
    POST servicebus/*/repair`),
};

/**
 * The routes that tell of other users' messages and connections, with the details that they may show.
 * route-fields.test.ts tries each.
 */
export const DIAGNOSTIC_ROUTES: Readonly<Record<string, readonly ("routing key" | "message id" | "client name")[]>> = {
  "GET status": ["routing key", "client name"],
  "GET hints": ["routing key", "client name"],
  "GET discards": ["routing key", "message id", "client name"],
  "GET discard-groups": ["routing key", "message id", "client name"],
  "GET overview": ["client name"],
  "GET queues/*/*": ["routing key", "client name"],
};

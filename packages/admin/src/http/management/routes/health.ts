/** RabbitMQ's health checks. */

import { X509Certificate } from "node:crypto";
import { readNamedFile } from "../../../input/named-file.ts";
import { HEALTH, MEMBER } from "../access.ts";
import { badRequest, ok } from "../answer.ts";
import { listNodes } from "../reports/overview.ts";
import { type Handler, type Route, route } from "../route.ts";

const DAY_MS = 86_400_000;
const DAYS: ReadonlyMap<string, number> = new Map(Object.entries({ days: 1, weeks: 7, months: 30, years: 365 }));
const NO_LISTENER = { status: "failed", reason: "No active listener" };
/** RabbitMQ's names for the protocols of the AMQP port. */
const AMQP = ["amqp", "amqp091", "amqp10"];
const GENERAL_CHECKS = ["local-alarms", "virtual-hosts", "is-in-service", "ready-to-serve-clients"];

const healthy: Handler = async (_, { health }) => {
  const { problems = [] } = (await health.outage.find()) ?? {};
  if (problems.length === 0) return ok({ status: "ok" });
  return { status: 503, body: { status: "failed", reason: problems.join("; ") } };
};

/**
 * All gateways share the storage. If `local-alarms` failed too, readiness probes would keep away the consumers that can
 * free it.
 */
const withoutAlarms: Handler = async (request, api) => {
  const answer = await healthy(request, api);
  if (answer.status !== 200) return answer;
  const nodes = await listNodes(request.session, undefined);
  return nodes.some((node) => node.disk_free_alarm)
    ? { status: 503, body: { status: "failed", reason: "the storage is full: run amqp-gateway status" } }
    : answer;
};

export const HEALTH_ROUTES: readonly Route[] = [
  route("GET aliveness-test/:vhost", MEMBER, healthy),
  route("GET healthchecks/node", HEALTH, healthy),
  route("GET health/checks/alarms", HEALTH, withoutAlarms),
  ...GENERAL_CHECKS.map((name) => route(`GET health/checks/${name}`, HEALTH, healthy)),
  route("GET health/checks/node-is-quorum-critical", HEALTH, healthy),
  route("GET health/checks/port-listener/:number", HEALTH, ({ number }, { about: { listeners } }) => {
    const ports = listeners.map(({ port }) => port);
    const port = Number(number);
    if (!Number.isInteger(port)) throw badRequest("Invalid port");
    return ports.includes(port)
      ? ok({ status: "ok", port })
      : { status: 503, body: { ...NO_LISTENER, missing: port, ports } };
  }),
  route("GET health/checks/protocol-listener/:protocol", HEALTH, ({ protocol }, { about: { listeners } }) => {
    const protocols = listeners.map((listener) => listener.protocol);
    const wanted = AMQP.includes(protocol) ? "amqp" : protocol;
    return protocols.some((spoken) => spoken === wanted)
      ? ok({ status: "ok", protocol })
      : { status: 503, body: { ...NO_LISTENER, missing: protocol, protocols } };
  }),
  route("GET health/checks/certificate-expiration/:within/:unit", HEALTH, async ({ within, unit }, { about }) => {
    const days = DAYS.get(unit);
    if (!/^\d+$/.test(within) || days === undefined)
      throw badRequest(`use a number, and one of ${[...DAYS.keys()].join(", ")}`);
    const expired: object[] = [];
    for (const { protocol, port, certificate } of about.listeners) {
      if (certificate === undefined) continue;
      const { validToDate } = new X509Certificate(await readNamedFile(certificate));
      if (validToDate.getTime() <= Date.now() + Number(within) * days * DAY_MS)
        expired.push({ protocol, port, certfile_expires_on: [validToDate.toISOString()] });
    }
    if (expired.length === 0) return ok({ status: "ok" });
    return { status: 503, body: { status: "failed", reason: "Certificates expiring", expired } };
  }),
];

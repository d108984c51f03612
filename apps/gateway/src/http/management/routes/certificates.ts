/** The health check for certificates that expire soon. */
import { X509Certificate } from "node:crypto";
import { readNamedFile } from "../../../config/named-file.ts";
import { badRequest, ok } from "../answer.ts";
import type { Handler } from "../request.ts";

const DAY_MS = 86_400_000;
const DAYS: ReadonlyMap<string, number> = new Map(Object.entries({ days: 1, weeks: 7, months: 30, years: 365 }));

export const checkCertificates: Handler = async ({ names: [within = "", unit = ""] }, { about: { listeners } }) => {
  const days = DAYS.get(unit);
  if (!/^\d+$/.test(within) || days === undefined)
    throw badRequest(`use a number, and one of ${[...DAYS.keys()].join(", ")}`);
  const expired: object[] = [];
  for (const { protocol, port, certificate } of listeners) {
    if (certificate === undefined) continue;
    const { validToDate } = new X509Certificate(await readNamedFile(certificate));
    if (validToDate.getTime() <= Date.now() + Number(within) * days * DAY_MS)
      expired.push({ protocol, port, certfile_expires_on: [validToDate.toISOString()] });
  }
  if (expired.length === 0) return ok({ status: "ok" });
  return { status: 503, body: { status: "failed", reason: "Certificates expiring", expired } };
};

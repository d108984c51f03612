/**
 * `definitions` of the management API: RabbitMQ's definitions file, written and read as `amqp-gateway definitions`
 * does.
 */

import { type Management, RABBITMQ_VERSION } from "@amqp/protocols";
import * as v from "valibot";
import { exportDefinitions, globalParameters } from "../../../definitions/export.ts";
import { BadDefinitions, checkDefinitions, type Definitions } from "../../../definitions/format.ts";
import { planImport, runImport, vhostsIn } from "../../../definitions/import.ts";
import { isOutlet } from "../../../definitions/outlets.ts";
import { exportUsers } from "../../../definitions/users.ts";
import { oneOf, table } from "../../../input/fields.ts";
import { NOT_FOR_TOKENS } from "../../../outlets/outlets.ts";
import { runsShovels } from "../../../shovels/store.ts";
import { ADMIN } from "../access.ts";
import { type Answer, badRequest, Failure, forbidden, NO_CONTENT, ok } from "../answer.ts";
import type { Body } from "../body.ts";
import { unlessDeleted } from "../reports/reports.ts";
import type { Api } from "../request.ts";
import { type RequestTo, type Route, route } from "../route.ts";

/** Proxies limit the size of headers; the log has all notes. */
const MAX_NOTES_CHARS = 2_000;

const ExportOptions = v.object({ secrets: v.optional(oneOf("true", "false")) });

export const DEFINITIONS_ROUTES: readonly Route[] = [
  route("GET definitions/:vhostName?", ADMIN, { options: ExportOptions, run: writeDefinitions }),
  route("POST definitions/:vhostName?", ADMIN, { body: table, carries: "definitions", run: readDefinitions }),
];

type Request = RequestTo<":vhostName?">;

/**
 * Exports all virtual hosts that the user may use, or one. The export of one omits its name, so another can import it.
 */
async function writeDefinitions(
  { session, audit, options, vhostName: vhost }: Request & { readonly options: v.InferOutput<typeof ExportOptions> },
  { about, broker, isReadOnly }: Api,
): Promise<Answer> {
  const hasSecrets = options.secrets === "true";
  if (hasSecrets && isReadOnly)
    throw forbidden("a read-only API shows no passwords: run amqp-gateway definitions export --secrets");
  const names = vhost === undefined ? await session.virtualHosts() : [vhost];
  const root = await session.root();
  const read = async (name: string) => [await exportDefinitions(name, await session.manage(name), root, hasSecrets)];
  const all =
    vhost === undefined
      ? (await Promise.all(names.map((name) => unlessDeleted(session, name, () => read(name))))).flat()
      : await read(vhost);
  audit({ audit: "export", object: "definitions", request: { vhost, secrets: hasSecrets } });
  const items = <T extends { readonly vhost: string }>(lists: readonly (readonly T[])[]): readonly object[] =>
    lists.flat().map(({ vhost: own, ...item }) => (vhost === undefined ? { vhost: own, ...item } : item));
  return ok({
    rabbit_version: RABBITMQ_VERSION,
    rabbitmq_version: RABBITMQ_VERSION,
    rabbitmq_definition_format: vhost === undefined ? "cluster" : "single_virtual_host",
    product_name: "amqp-gateway",
    product_version: about.version,
    ...(vhost === undefined
      ? {
          ...(await exportUsers(broker.users, names)),
          vhosts: all.flatMap(({ vhosts }) => vhosts),
          global_parameters: globalParameters(root),
        }
      : {}),
    parameters: items(all.map(({ parameters }) => parameters)),
    policies: items(all.map(({ policies }) => policies)),
    queues: items(all.map(({ queues }) => queues)),
    exchanges: items(all.map(({ exchanges }) => exchanges)),
    bindings: items(all.map(({ bindings }) => bindings)),
  });
}

/** Imports all items or none. Items without a virtual host get the one in the path. */
async function readDefinitions(
  { session, body, audit, vhostName: vhost = "/" }: Request & { readonly body: Body },
  { auth, log, broker, limits }: Api,
): Promise<Answer> {
  const definitions = await parse(body, vhost);
  if (auth === "jwt" && definitions.parameters.some(isOutlet)) throw badRequest(NOT_FOR_TOKENS);
  const root = await session.manage("/");
  const present = await session.virtualHosts();
  const mayCreate = root.settings !== undefined && (auth === "none" || auth === "users");
  // A virtual host must exist before the plan can look into it. An invalid name becomes a problem of the plan.
  const created = mayCreate ? vhostsIn(definitions, /* isLive */ true).filter((name) => !present.includes(name)) : [];
  for (const add of created) await root.changeSettings({ part: "vhosts", add });
  const manage = async (name: string): Promise<Management | undefined> => {
    try {
      return await session.manage(name);
    } catch (error) {
      if (error instanceof Failure) return undefined;
      throw error;
    }
  };
  const undo = async (error: unknown): Promise<never> => {
    for (const remove of created) await root.changeSettings({ part: "vhosts", remove });
    throw error;
  };
  const plan = await planImport(
    definitions,
    manage,
    /* createsVhosts */ false,
    broker.users,
    limits,
    runsShovels(auth),
  ).catch(undo);
  if (plan.problems.length > 0) await undo(badRequest(`nothing was imported: ${plan.problems.join("; ")}`));
  for (const name of created) audit({ audit: "import", object: `vhost ${name}` });
  const refusals = await runImport(
    plan,
    (_, made) => made && audit({ audit: "import", object: made.name, ...made.audit }),
  );
  if (refusals.length > 0)
    throw badRequest(`the import stopped midway; correct this and import again: ${refusals.join("; ")}`);
  const { notes } = plan;
  if (notes.length === 0) return NO_CONTENT;
  // RabbitMQ's tools expect a 204, which has no body.
  log.warn({ notes }, "definitions were imported with differences");
  return {
    ...NO_CONTENT,
    headers: {
      "import-notes": notes
        .join("; ")
        .replace(/[^ -~]/g, "?")
        .slice(0, MAX_NOTES_CHARS),
    },
  };
}

/** @throws Failure */
async function parse(body: Body, vhost: string): Promise<Definitions> {
  try {
    return await checkDefinitions(body, vhost);
  } catch (error) {
    if (error instanceof BadDefinitions) throw badRequest(error.problems.join("; "));
    throw error;
  }
}

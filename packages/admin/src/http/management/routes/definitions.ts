/**
 * `definitions` of the management API: RabbitMQ's definitions file, written and read as `amqp-gateway definitions`
 * does.
 */

import { type Management, RABBITMQ_VERSION } from "@amqp/protocols";
import * as v from "valibot";
import { describeOverflow, type Overflow } from "../../../actions/overflow.ts";
import { exportEntities } from "../../../definitions/entities.ts";
import { exportDefinitions, globalParameters, notesOnExport } from "../../../definitions/export.ts";
import { BadDefinitions, checkDefinitions, type Definitions } from "../../../definitions/format.ts";
import { countChanges, type Plan, phasesOf, planImport, runImport, vhostsIn } from "../../../definitions/import.ts";
import { isOutlet } from "../../../definitions/outlets.ts";
import { policyChanges } from "../../../definitions/settings.ts";
import { exportUsers } from "../../../definitions/users.ts";
import { oneOf, table } from "../../../input/fields.ts";
import { NOT_FOR_TOKENS } from "../../../outlets/outlets.ts";
import { runsShovels } from "../../../shovels/store.ts";
import { ADMIN } from "../access.ts";
import {
  type Answer,
  badRequest,
  Failure,
  forbidden,
  NO_CONTENT,
  ok,
  unlessRefused,
  withOverflows,
} from "../answer.ts";
import type { Body } from "../body.ts";
import { previewPolicies } from "../reports/policy-preview.ts";
import { ofEach, unlessDeleted } from "../reports/reports.ts";
import type { Api } from "../request.ts";
import * as shown from "../responses.ts";
import { type RequestTo, type Route, route } from "../route.ts";
import { SERVICE_BUS_ADMIN } from "./servicebus.ts";

/** Proxies limit the size of headers; the log has all notes. */
const MAX_NOTES_CHARS = 2_000;

const ExportOptions = v.object({ secrets: v.optional(oneOf("true", "false")) });

export const DEFINITIONS_ROUTES: readonly Route[] = [
  route("GET definitions/:vhostName?", ADMIN, { options: ExportOptions, run: writeDefinitions }),
  route("POST definitions/:vhostName?", ADMIN, { body: table, carries: "definitions", run: readDefinitions }),
  route("POST definitions-preview", ADMIN, {
    summary: "Reports what an import of these definitions would replace, and which queues its policies would concern",
    returns: shown.ImportPreview,
    body: table,
    carries: "definitions",
    audit: false,
    run: previewImport,
  }),
];

type Request = RequestTo<":vhostName?">;

/**
 * Exports all virtual hosts that the user may use, or one. The export of one omits its name, so another can import it.
 */
async function writeDefinitions(
  request: Request & { readonly options: v.InferOutput<typeof ExportOptions> },
  api: Api,
): Promise<Answer> {
  const { session, audit, options, vhostName: vhost } = request;
  const { about, broker, isReadOnly } = api;
  const hasSecrets = options.secrets === "true";
  if (hasSecrets && isReadOnly)
    throw forbidden("a read-only API shows no passwords: run amqp-gateway definitions export --secrets");
  const names = vhost === undefined ? await session.virtualHosts() : [vhost];
  const root = await session.root();
  const denial = entityDenial(request, api);
  const entities = await exportEntities(
    denial === undefined ? broker.serviceBus?.explorer.definitions : undefined,
    hasSecrets,
  );
  const notes = [...entities.notes];
  if (broker.serviceBus !== undefined && denial !== undefined && vhost === undefined)
    notes.push(`left out: Service Bus entities: ${denial}`);
  const read = async (name: string) => {
    const management = await session.manage(name);
    notes.push(...(await notesOnExport(name, management, root, hasSecrets)));
    return [await exportDefinitions(name, management, root, hasSecrets)];
  };
  const all =
    vhost === undefined
      ? (await Promise.all(names.map((name) => unlessDeleted(session, name, () => read(name))))).flat()
      : await read(vhost);
  audit({ audit: "export", object: "definitions", request: { vhost, secrets: hasSecrets } });
  const items = <T extends { readonly vhost: string }>(lists: readonly (readonly T[])[]): readonly object[] =>
    lists.flat().map(({ vhost: own, ...item }) => (vhost === undefined ? { vhost: own, ...item } : item));
  const answer = ok({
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
    ...entities.section,
  });
  return { ...answer, headers: toHeader("export-notes", notes) };
}

/** Imports all items or none. Items without a virtual host get the one in the path. */
async function readDefinitions(request: Request & { readonly body: Body }, api: Api): Promise<Answer> {
  const { session, audit } = request;
  const { auth, log } = api;
  const definitions = await parseAllowed(request, api);
  const root = await session.manage("/");
  const present = await session.virtualHosts();
  const mayCreate = root.settings !== undefined && (auth === "none" || auth === "users");
  // A virtual host must exist before the plan can look into it. An invalid name becomes a problem of the plan.
  const created = mayCreate ? vhostsIn(definitions, /* isLive */ true).filter((name) => !present.includes(name)) : [];
  for (const add of created) await root.changeSettings({ part: "vhosts", add });
  const undo = async (error: unknown): Promise<never> => {
    for (const remove of created) await root.changeSettings({ part: "vhosts", remove });
    throw error;
  };
  const plan = await planFor(definitions, request, api).catch(undo);
  if (plan.problems.length > 0) await undo(badRequest(`nothing was imported: ${plan.problems.join("; ")}`));
  for (const name of created) audit({ audit: "import", object: `vhost ${name}` });
  const overflows: Overflow[] = [];
  const refusals = await runImport(
    plan,
    (_, made) => made && audit({ audit: "import", object: made.name, ...made.audit }),
    (overflow) => overflows.push(overflow),
  );
  if (refusals.length > 0)
    throw badRequest(`the import stopped midway; correct this and import again: ${refusals.join("; ")}`);
  const notes = [...overflows.map(describeOverflow), ...plan.notes];
  if (notes.length > 0) log.warn({ notes }, "definitions were imported with differences");
  const counts = countChanges(plan);
  // RabbitMQ's tools expect a 204, which has no body.
  const headers = {
    "import-created": `${counts.created + created.length}`,
    "import-replaced": `${counts.replaced}`,
    ...toHeader("import-notes", notes),
  };
  return withOverflows(overflows, { ...NO_CONTENT, headers });
}

/** A virtual host that the import would create has nothing to replace, so the plan's problems are left out. */
async function previewImport(request: Request & { readonly body: Body }, api: Api): Promise<Answer> {
  const definitions = await parseAllowed(request, api);
  const steps = phasesOf(await planFor(definitions, request, api)).flat();
  const replaced = steps.filter(({ state, replaces }) => state === "new" && replaces).map(({ name }) => name);
  const previews = await ofEach(request.session, undefined, async (management, vhost) => {
    const changes = management.settings === undefined ? [] : policyChanges(definitions, vhost);
    if (changes.length === 0) return [];
    return [unlessRefused(await previewPolicies(management, vhost, changes))];
  });
  const queues = previews.flatMap((each) => each.queues);
  const exchanges = previews.flatMap((each) => each.exchanges);
  return ok({ replaced, queues, exchanges } satisfies shown.ImportPreview);
}

/** @throws Failure */
async function parseAllowed(request: Request & { readonly body: Body }, api: Api): Promise<Definitions> {
  const definitions = await parse(request.body, request.vhostName ?? "/");
  const denial = definitions.servicebus_entities.length > 0 ? entityDenial(request, api) : undefined;
  if (denial !== undefined) throw forbidden(`the file has Service Bus entities: ${denial}`);
  if (api.auth === "jwt" && definitions.parameters.some(isOutlet)) throw badRequest(NOT_FOR_TOKENS);
  return definitions;
}

function planFor(definitions: Definitions, { session }: Request, { auth, broker, limits }: Api): Promise<Plan> {
  const manage = async (name: string): Promise<Management | undefined> => {
    try {
      return await session.manage(name);
    } catch (error) {
      if (error instanceof Failure) return undefined;
      throw error;
    }
  };
  return planImport(
    definitions,
    manage,
    /* createsVhosts */ false,
    broker.users,
    limits,
    runsShovels(auth),
    broker.serviceBus?.explorer.definitions,
  );
}

/** A header holds only ASCII, so other characters are escaped as in JSON. */
function toHeader(name: string, notes: readonly string[]): Readonly<Record<string, string>> {
  if (notes.length === 0) return {};
  const text = notes.join("; ").replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
  const more = ` ... (${notes.length} notes in all)`;
  return { [name]: text.length > MAX_NOTES_CHARS ? text.slice(0, MAX_NOTES_CHARS - more.length) + more : text };
}

/** Says why this request may not read or create Service Bus entities. */
function entityDenial(request: Request, api: Api): string | undefined {
  if (request.vhostName !== undefined) return "they belong to no virtual host, so use /api/definitions";
  if (api.auth !== "none" && api.auth !== "users")
    return "only the operator manages them, with amqp-gateway definitions";
  return SERVICE_BUS_ADMIN.denial?.(request, api);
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

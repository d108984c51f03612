// The node $cbs: clients put a token there before they use an entity (claims-based security).
import { type Entries, lookup, textOf } from "@amqp/codec10";
import type { Authorizations } from "../auth/authorizations.ts";
import { type Authorization, appliesTo } from "../auth/sas.ts";
import { inNamespace, parseAddress, withoutNamespace } from "../descriptions/addresses.ts";
import type { Answer } from "../operations/operation.ts";
import type { Request, RequestNode } from "./requests.ts";

export const CBS = "$cbs";

export interface CbsContext {
  /** Resolves to a token's authorization, or to the reason for refusing it. */
  authorize(token: string, path: string): Promise<Authorization | string>;
  /** Whether a path, including its namespace, leads to any entity. */
  exists(path: string): Promise<boolean>;
  accepted(): void;
  refused(reason: string): void;
  /** Reports a valid token for an entity that does not exist. */
  notFound(path: string): void;
}

export function openCbs(authorizations: Authorizations, context: CbsContext): RequestNode {
  return {
    path: CBS,
    names: { status: "status-code", description: "status-description", condition: "error-condition" },
    answer: async (request) => {
      const answer = await putToken(request, authorizations, context);
      if (answer.status === 401) context.refused(answer.description);
      return answer;
    },
  };
}

async function putToken(
  { operation, properties, body }: Request,
  authorizations: Authorizations,
  { authorize, accepted, exists, notFound }: CbsContext,
): Promise<Answer> {
  if (operation !== "put-token") return refused(501, `$cbs has the operation put-token, not '${operation}'`);
  const audience = nameOf(properties);
  const { path } = parseAddress(audience);
  const authorization = await authorize(textOf(body) ?? "", path);
  if (typeof authorization === "string") return refused(401, authorization);
  if (!appliesTo(authorization, path)) return refused(401, `the token is for '${authorization.scope}', not '${path}'`);
  const { namespace } = authorization;
  if (![undefined, namespace].includes(authorizations.namespace)) {
    return refused(401, "this connection was opened with the key of another namespace");
  }
  authorizations.grant(authorization);
  accepted();
  // Clients derive their "entity not found" error from this status. If NATS does not answer, the attach reports that.
  const isFound =
    path === "" || (path === withoutNamespace(path) && (await exists(inNamespace(namespace, path)).catch(() => true)));
  if (!isFound) {
    authorizations.notFound(authorization);
    notFound(path);
    return {
      status: 404,
      description: `The messaging entity '${audience}' could not be found.`,
      condition: "amqp:not-found",
    };
  }
  authorizations.found(authorization);
  return { status: 202, description: "Accepted" };
}

function nameOf(properties: Entries): string {
  return textOf(lookup(properties, "name")) ?? "";
}

function refused(status: number, description: string): Answer {
  const condition = status === 401 ? "amqp:unauthorized-access" : "amqp:not-implemented";
  return { status, description, condition };
}

// The node $cbs: clients put a token there before they use an entity (claims-based security).
import { type Entries, lookup, textOf } from "@amqp/codec10";
import { parseAddress } from "../entities/addresses.ts";
import type { Answer, Request, RequestNode } from "../links/requests.ts";
import type { Authorizations } from "./authorizations.ts";
import { type Authorization, covers } from "./sas.ts";

export const CBS = "$cbs";

/**
 * @param authorize resolves to a token's authorization, or to the reason for refusing it
 * @param refused receives the reason for each refusal
 */
export function openCbs(
  authorizations: Authorizations,
  authorize: (token: string) => Promise<Authorization | string>,
  refused: (why: string) => void,
): RequestNode {
  return {
    path: CBS,
    names: { status: "status-code", description: "status-description", condition: "error-condition" },
    answer: async (request) => {
      const answer = await putToken(request, authorizations, authorize);
      if (answer.condition !== undefined) refused(answer.description);
      return answer;
    },
  };
}

async function putToken(
  { operation, properties, body }: Request,
  authorizations: Authorizations,
  authorize: (token: string) => Promise<Authorization | string>,
): Promise<Answer> {
  if (operation !== "put-token") return refused(501, `$cbs has the operation put-token, not '${operation}'`);
  const authorization = await authorize(textOf(body) ?? "");
  if (typeof authorization === "string") return refused(401, authorization);
  const { path } = parseAddress(nameOf(properties));
  if (!covers(authorization.scope, path))
    return refused(401, `the token is for '${authorization.scope}', not '${path}'`);
  const { namespace } = authorization;
  if (![undefined, namespace].includes(authorizations.namespace)) {
    return refused(401, "this connection was opened with the key of another namespace");
  }
  authorizations.grant(authorization);
  return { status: 202, description: "Accepted" };
}

function nameOf(properties: Entries): string {
  return textOf(lookup(properties, "name")) ?? "";
}

function refused(status: number, description: string): Answer {
  const condition = status === 401 ? "amqp:unauthorized-access" : "amqp:not-implemented";
  return { status, description, condition };
}

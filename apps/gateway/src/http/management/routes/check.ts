/** The findings of `amqp-gateway check`, for administrators. */
import { type Answer, Failure, ok } from "../answer.ts";
import type { Api, ApiRequest } from "../request.ts";

/** Tenants and NATS accounts share the gateway, and none of them is its administrator. */
export function mayCheck({ session }: ApiRequest, { auth }: Api): boolean {
  return session.record?.tags.includes("administrator") ?? auth === "none";
}

export async function showCheck(request: ApiRequest, api: Api): Promise<Answer> {
  if (!mayCheck(request, api))
    throw new Failure(403, "not_authorised", "this needs the tag administrator; or run amqp-gateway check");
  return ok(await api.check(async () => (await (await request.session.manage("/")).inspector.gateways()).items));
}

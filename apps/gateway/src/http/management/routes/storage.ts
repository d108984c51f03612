/** The storage report of the management API. A stream holds the messages of many users, so not everybody may see it. */
import { type Answer, Failure, ok } from "../answer.ts";
import type { Api, ApiRequest } from "../request.ts";

export function maySeeStorage({ session }: ApiRequest, { auth }: Api): boolean {
  const tags = session.record?.tags;
  return tags === undefined ? auth !== "jwt" : tags.includes("administrator") || tags.includes("monitoring");
}

export async function showStorage(request: ApiRequest, api: Api): Promise<Answer> {
  if (!maySeeStorage(request, api)) {
    const reason = api.auth === "jwt" ? "tenants share the storage: use the metrics" : "this needs the tag monitoring";
    throw new Failure(403, "not_authorised", reason);
  }
  const accounts = api.auth === "nats" ? await request.session.virtualHosts() : ["/"];
  const streams = (await Promise.all(accounts.map((account) => api.broker.storage(account)))).flat();
  return ok(
    streams.map(({ maxBytes, limitedBy, oldest, configuredReplicas, heldBy, queue, ...stream }) => ({
      ...stream,
      max_bytes: maxBytes ?? null,
      limited_by: limitedBy ?? null,
      oldest: oldest ?? null,
      configured_replicas: configuredReplicas,
      queue: queue === undefined ? null : { vhost: queue.vhost ?? stream.account, name: queue.name },
      held_by: heldBy ?? null,
    })),
  );
}

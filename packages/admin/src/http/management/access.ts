/** The access rules that routes name, in terms of RabbitMQ's user tags. Only stored users have tags. */
import { REASONS } from "../../rabbitmq-plugins.ts";
import { Failure, forbidden } from "./answer.ts";
import type { Api, ApiRequest } from "./request.ts";
import type { Session } from "./sessions.ts";

const TAGS = ["management", "policymaker", "monitoring", "administrator"] as const;
type Tags = readonly (typeof TAGS)[number][];
type Asker = Pick<ApiRequest, "session" | "peer"> & { readonly vhost?: string };

export interface Access {
  /** A stored user needs one of these. */
  readonly tags: Tags;
  /** With one of these, the route runs with every right in every virtual host. Otherwise it has the user's rights. */
  readonly elevated: Tags;
  /** Rights on objects of the path, checked before a costly body is read. The virtual host checks all rights later. */
  readonly needs?: Partial<Record<"queue" | "exchange" | "destination", "configure" | "write" | "read">>;
  /**
   * The route reports health. It answers without NATS, to the users that the gateway last saw, and must change nothing.
   */
  readonly isHealth?: true;
  /** A further reason to refuse, for any kind of user. */
  readonly denial?: (asker: Asker, api: Api) => string | undefined;
}

/** Even an administrator has only its own permissions. */
export const USER: Access = { tags: TAGS, elevated: [] };
/** Only an administrator sees beyond its own virtual hosts. */
export const MEMBER: Access = { tags: TAGS, elevated: ["administrator"] };
/** The tag `monitoring` also sees every virtual host. */
export const OBSERVER: Access = { tags: TAGS, elevated: ["monitoring", "administrator"] };
export const MONITOR: Access = { ...OBSERVER, tags: ["monitoring", "administrator"] };
export const HEALTH: Access = { ...OBSERVER, isHealth: true };
export const POLICYMAKER: Access = { ...MEMBER, tags: ["policymaker", "administrator"] };
export const ADMIN: Access = { ...MEMBER, tags: ["administrator"] };

export const userWith = (needs: NonNullable<Access["needs"]>): Access => ({ ...USER, needs });

const hasAny = ({ record }: Session, tags: Tags): boolean | undefined =>
  record && tags.some((tag) => record.tags.includes(tag));

export function denialOf({ tags, denial }: Access, asker: Asker, api: Api): string | undefined {
  return hasAny(asker.session, tags) === false ? `this needs the tag ${tags[0]}` : denial?.(asker, api);
}

/** Returns the session in which the route runs. @throws Failure */
export function authorize(access: Access, asker: Asker, api: Api): Session {
  if (hasAny(asker.session, TAGS) === false) throw new Failure(401, "not_authorised", REASONS.notManagementUser);
  const denial = denialOf(access, asker, api);
  if (denial !== undefined) throw forbidden(denial);
  return hasAny(asker.session, access.elevated) ? asker.session.unrestricted : asker.session;
}

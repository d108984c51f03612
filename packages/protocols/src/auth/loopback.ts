/**
 * Keeps some users on this machine, as RabbitMQ's `loopback_users` does. Every protocol and the HTTP API log in through
 * it.
 */
import {
  type AuthenticatedUser,
  type Authenticator,
  type Credentials,
  isLocalClient,
  isLoginRefused,
  type LoginRefused,
} from "./authenticator.ts";
import type { User } from "./users/user.ts";

/**
 * Restricts the chosen users to local connections.
 * Without logins a name proves nothing, so an authenticator that accepts everybody is returned as it is.
 */
export function withLoopbackUsers(
  authenticator: Authenticator,
  isRestricted: (name: string, record?: User) => boolean,
): Authenticator {
  if (authenticator.acceptsAnonymous === true) return authenticator;
  const { serviceBusHost } = authenticator;
  const authenticate = async (credentials: Credentials): Promise<AuthenticatedUser | LoginRefused> => {
    const answer = await authenticator.authenticate(credentials);
    if (isLoginRefused(answer) || !isRestricted(answer.user, answer.record)) return answer;
    if (isLocalClient(credentials)) return answer;
    answer.leave();
    return {
      refused: `the user ${answer.user} may log in only from loopback: use another user, or set AMQP_LOOPBACK_USERS=none`,
      user: answer.user,
    };
  };
  return {
    ...(serviceBusHost && { serviceBusHost }),
    authenticate,
    join: (frontEnd) => authenticator.join(frontEnd),
    leave: (frontEnd) => authenticator.leave(frontEnd),
  };
}

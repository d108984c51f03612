/** Keeps some users on this machine, as RabbitMQ's `loopback_users` does. Every protocol and the HTTP API log in through it. */
import {
  type AuthenticatedUser,
  type Authenticator,
  type Credentials,
  isLocalClient,
  isLoginRefused,
  type LoginRefused,
} from "./authenticator.ts";

/**
 * Restricts the named users to local connections.
 * Without logins a name proves nothing, so an authenticator that accepts everybody is returned as it is.
 */
export function withLoopbackUsers(authenticator: Authenticator, names: readonly string[]): Authenticator {
  if (names.length === 0 || authenticator.acceptsAnonymous === true) return authenticator;
  const { serviceBusHost } = authenticator;
  const authenticate = async (credentials: Credentials): Promise<AuthenticatedUser | LoginRefused> => {
    const answer = await authenticator.authenticate(credentials);
    if (isLoginRefused(answer) || !names.includes(answer.user)) return answer;
    if (isLocalClient(credentials)) return answer;
    answer.leave();
    return {
      refused: `the user ${answer.user} may log in only from loopback: use another user, or set AMQP_LOOPBACK_USERS=none`,
    };
  };
  return {
    ...(serviceBusHost && { serviceBusHost }),
    authenticate,
    join: (frontEnd) => authenticator.join(frontEnd),
    leave: (frontEnd) => authenticator.leave(frontEnd),
  };
}

/** The server's identity, as every protocol reports it to clients that were written for RabbitMQ. */
import { hostname } from "node:os";

/**
 * The version whose behaviour is served. Clients choose features by it, and the header in which they expect a count.
 */
export const RABBITMQ_VERSION = "4.4.0";

/** The node name of the first gateway process on a host. The management API numbers the others. */
export const NODE_NAME: string = `rabbit@${hostname().replace(/\..*/, "")}`;

/** RabbitMQ's default `anonymous_login_user` and `anonymous_login_pass`. */
export const ANONYMOUS_LOGIN = { user: "guest", password: "guest" } as const;

import { isRefusal, type Published, type Route, type VirtualHost } from "@amqp/core/ports";

/**
 * The route that consumers see of a message that is moved by the route `taken`. Its key stays even if its exchange is
 * gone.
 */
export function shownRoute(
  virtualHost: VirtualHost,
  { exchange, routingKey }: Pick<Published, "exchange" | "routingKey">,
  taken: Route,
): Route {
  const own = virtualHost.route(exchange, routingKey);
  const shown = isRefusal(own) ? virtualHost.route("", routingKey) : own;
  return isRefusal(shown) ? taken : shown;
}

/** `@amqp/admin/endpoint`: HTTP and WebSockets on the AMQP ports. Any release may change these exports. */

export { otherProtocols } from "./http/endpoint.ts";

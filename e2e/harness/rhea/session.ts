// rhea's connections to the broker that a test file has beside amqplib's.
import type { Connection } from "rhea";
import { target } from "../gateways/target.ts";
import { connectTo } from "./links.ts";

export { openReceiver, openSender, type Received, send } from "./links.ts";

/** A connection as guest to the target of the test file, closed after the test. */
export async function connect10(options: object = {}): Promise<Connection> {
  const { host, port } = target();
  return await connectTo(port, { host, ...options });
}

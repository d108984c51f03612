// rhea's connections to the broker that a test file has beside amqplib's.
import type { Connection } from "rhea";
import { target } from "../../harness/target.ts";
import { connectTo } from "./rhea.ts";

export { openReceiver, openSender, type Received, send } from "./rhea.ts";

/** A connection as guest to the target of the test file, closed after the test. */
export async function connect10(options: object = {}): Promise<Connection> {
  const { host, port } = target();
  return await connectTo(port, { host, ...options });
}

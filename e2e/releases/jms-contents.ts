/** A queue, a topic and a durable subscription with a selector, which a JMS client creates by attaching. */
import { once } from "node:events";
import type { Connection } from "rhea";
import { clientId, consumerOf, textMessage } from "../harness/rhea/jms.ts";
import { connectTo, openReceiver, openSender, type Received, send } from "../harness/rhea/links.ts";

export function connectJms(port: number): Promise<Connection> {
  const properties = { "com.microsoft:is-client-provider": true };
  const login = { username: "RootManageSharedAccessKey", password: "SAS_KEY_VALUE" };
  return connectTo(port, { ...clientId("shop"), ...login, properties });
}

export function subscribeDurably(connection: Connection, credit: number): Promise<Received> {
  const source = { ...consumerOf("prices", "topic", "city = 'Bern'").source, durable: 2, expiry_policy: "never" };
  return openReceiver(connection, { name: "bern", source, credit_window: credit });
}

/** Sends one message for each city, with the city as its text. */
export async function sendCities(connection: Connection, address: string, type: "queue" | "topic"): Promise<void> {
  const sender = await openSender(connection, { target: { address, capabilities: [type] } });
  for (const city of ["Bern", "Basel"])
    await send(sender, { ...textMessage(address, type, city), application_properties: { city } });
}

export async function writeJms(port: number): Promise<void> {
  const connection = await connectJms(port);
  await subscribeDurably(connection, 0);
  await sendCities(connection, "prices", "topic");
  await sendCities(connection, "invoices", "queue");
  connection.close();
  await once(connection, "connection_close");
}

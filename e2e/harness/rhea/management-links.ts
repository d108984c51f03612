// Requests to /management with rhea.
import { once } from "node:events";
import rhea, { type Connection, type Message } from "rhea";
import { expect } from "vitest";

interface Response {
  readonly status: number;
  readonly body: unknown;
}

/** A link pair on which requests are answered. */
export async function openManagement(
  connection: Connection,
): Promise<(...request: Parameters<typeof requestOf>) => Promise<Response>> {
  const pair = { name: "management-link-pair", properties: { paired: true } };
  const sender = connection.open_sender({ ...pair, target: "/management", snd_settle_mode: 1 });
  // rhea takes links of one name in one session for one link.
  const session = connection.create_session();
  session.begin();
  const receiver = session.open_receiver({ ...pair, source: "/management" });
  await Promise.all([once(sender, "sendable"), once(receiver, "receiver_open")]);
  return async (method, path, body) => {
    const request = requestOf(method, path, body);
    sender.send(request);
    const [{ message }] = (await once(receiver, "message")) as [{ readonly message: Message }];
    expect(String(message.correlation_id)).toBe(String(request.message_id));
    expect(message.application_properties).toEqual({ "http:response": "1.1" });
    return { status: Number(message.subject), body: message.body };
  };
}

function requestOf(method: string, path: string, body: unknown = null): Message {
  return { message_id: rhea.generate_uuid(), to: path, subject: method, reply_to: "$me", body };
}

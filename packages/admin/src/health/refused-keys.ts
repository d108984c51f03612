/** Hides the routing key that the refusal of a topic permission quotes, from a user who may not read it. */
import type { User } from "@amqp/broker";
import { Rights } from "@amqp/protocols";

const REFUSED_KEY = /(?<=access to topic ')(.*)(?=' in exchange '(.*)' in vhost )/s;

/** `reader` is undefined where no user is stored. */
export function withoutRefusedKey(text: string, vhost: string, reader: User | undefined): string {
  if (reader === undefined) return text;
  return text.replace(REFUSED_KEY, (key, _, name: string) => {
    const rights = Rights.of(reader, vhost);
    const mayRead =
      rights?.has({ right: "read", kind: "exchange", name }) && rights.checkTopic("read", name, key) === undefined;
    return mayRead ? key : "…";
  });
}

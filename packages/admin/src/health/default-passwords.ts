/** Finds the users whose password is RabbitMQ's default, and who can log in from other machines. */
import type { RunningBroker } from "@amqp/broker";
import { matchesPassword } from "@amqp/protocols";
import { type Trouble, trouble } from "./troubles.ts";

export async function ofDefaultPasswords({ users, loopbackUsers = [] }: RunningBroker): Promise<readonly Trouble[]> {
  if (users === undefined) return [];
  return (await users.list())
    .filter(({ name, passwordHash }) => !loopbackUsers.includes(name) && matchesPassword(passwordHash, "guest"))
    .map(({ name: user }) =>
      trouble("default-password", `other machines can log in as ${user} with the default password`, { user }),
    );
}

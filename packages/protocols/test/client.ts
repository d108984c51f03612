import { Clients } from "@amqp/core";
import type { Client } from "@amqp/core/ports";

/** A real client without a connection, whose counts nobody reads. */
export const newClient = (): Client => new Clients({ record: () => undefined, forget: () => undefined }).open();

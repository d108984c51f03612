/** `@amqp/admin/migrate`: moves RabbitMQ's definitions and messages here. Any release may change these exports. */

export { type MigrateOptions, Migration, type Report } from "./migrate/migrate.ts";
export { RabbitMq } from "./migrate/rabbitmq.ts";

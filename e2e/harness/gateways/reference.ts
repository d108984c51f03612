// What the tests run against: our gateway, with or without the profile, or the RabbitMQ that AMQP_REFERENCE_URL names.

/** `amqp://user:password@host:port` of a RabbitMQ, or undefined. */
export const REFERENCE_URL: string | undefined = process.env.AMQP_REFERENCE_URL || undefined;

/** The target is RabbitMQ, not our gateway. */
export const isReference: boolean = REFERENCE_URL !== undefined;

/**
 * The gateways of this test file have the RabbitMQ profile: vitest.config.ts runs some folders of e2e a second time with
 * it.
 */
export function hasProfile(): boolean {
  return process.env.AMQP_PROFILE === "rabbitmq";
}

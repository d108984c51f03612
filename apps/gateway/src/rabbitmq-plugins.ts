/** Whether the gateway has the function of a RabbitMQ plugin, or does not need it. */
export function isBuiltInPlugin(name: string): boolean {
  return /^rabbitmq_(management(_agent)?|web_dispatch|prometheus|amqp1_0|shovel(_\w+)?|consistent_hash_exchange|delayed_message_exchange|peer_discovery_\w+)$/.test(
    name,
  );
}

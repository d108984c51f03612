/** The settings of compatibility with RabbitMQ. */

import { group } from "./setting.ts";
import { choice, SWITCH } from "./setting-types.ts";

export const COMPATIBILITY_SETTINGS = group("Compatibility", {
  definitions: {
    env: "AMQP_DEFINITIONS",
    flag: "--definitions",
    value: "FILE",
    about: "RabbitMQ definitions file, or folder of them, to import at each start, before the ports open",
  },
  defaultQueueType: {
    env: "AMQP_DEFAULT_QUEUE_TYPE",
    flag: "--default-queue-type",
    value: "TYPE",
    type: choice("classic", "quorum", "stream"),
    about: "default queue type of virtual hosts that do not set their own: classic, quorum or stream",
  },
  singleNode: {
    env: "AMQP_SINGLE_NODE",
    flag: "--single-node",
    type: SWITCH,
    about: "1 states that this gateway is the only node, although RabbitMQ's settings name or discover others",
  },
  shovelHosts: {
    env: "AMQP_SHOVEL_HOSTS",
    flag: "--shovel-hosts",
    value: "HOST,...",
    fallback: "*",
    about: "each HOST or HOST:PORT that shovels may connect to, or none",
  },
  profile: {
    env: "AMQP_PROFILE",
    flag: "--profile",
    value: "PROFILE",
    fallback: "hip",
    type: choice("hip", "rabbitmq"),
    isBasic: true,
    about:
      "feature set: hip (only what the specification HIP-1326 defines) or rabbitmq (further RabbitMQ features); must be the same on all gateways; it is stored, and becomes the default of later starts",
  },
  autoCreate: {
    env: "AMQP_AUTO_CREATE",
    flag: "--auto-create",
    fallback: "0",
    type: SWITCH,
    about: "1 creates a queue or topic when an AMQP 1.0 or JMS client first uses its name",
  },
});

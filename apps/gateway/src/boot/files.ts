/** Reads the files that the settings name, so that a start and `check` refuse a bad one before they touch NATS. */

import { checkDefinitions } from "@amqp/admin";
import { readExpectedGateways } from "../config/broker/expected-gateways.ts";
import type { Config } from "../config/config.ts";
import { readServiceBus } from "../config/servicebus/service-bus.ts";
import { readTenantStreams } from "../config/storage/tenant-streams.ts";

/** @throws BootError */
export async function checkFiles(config: Config): Promise<void> {
  const { serviceBus, tenantStreams, definitions } = config;
  if (serviceBus !== undefined) await readServiceBus(serviceBus);
  await readExpectedGateways(config);
  if (tenantStreams !== undefined) await readTenantStreams(tenantStreams);
  if (definitions !== undefined) await checkDefinitions(definitions);
}

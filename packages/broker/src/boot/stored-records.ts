/** Checks the stored records without a lease, so that gateways of another format may run meanwhile. */
import { refuseProfileRecords } from "@amqp/core/ports";
import { openBucket, Topology } from "@amqp/topology";
import { ROOT } from "@amqp/translator";

/** Rejects if a start without the RabbitMQ profile would refuse this bucket. @throws SettingsMismatch */
export async function checkWithoutProfile(
  connection: Parameters<typeof openBucket>[0],
  place: { readonly name: string; readonly domain: string | undefined },
): Promise<void> {
  const bucket = await openBucket(connection, { ...place, provision: false });
  const topology = await Topology.open(bucket, { root: ROOT, lost: () => undefined });
  try {
    refuseProfileRecords(topology);
  } finally {
    await topology.close();
  }
}

/** `@amqp/admin`: the parts that every start of a gateway loads. Any release may change these exports. */

export { checkDefinitions, loadAccountDefinitions, loadDefinitions } from "./definitions/load.ts";
export { expiryOf, ofCertificate } from "./health/certificates.ts";
export { type Health, readHealth, replicatedQueuesOf, unready } from "./health/deployment.ts";
export { ofServers, type Reachability } from "./health/outage.ts";
export { type Trouble, trouble } from "./health/troubles.ts";
export { type HealthOptions, HealthWatch } from "./health/watch.ts";
export { type Detail, type QueueCounts, type Report, report, type VirtualHostCounts } from "./http/ops/report.ts";
export { CA_PATH, type OpsConfig, type SignOn } from "./http/options.ts";
export {
  describeEnds,
  findLossyShovels,
  findShovel,
  NEEDS_OWN_USERS,
  NEEDS_PROFILE,
  type Parameter,
  runsShovels,
  shovelStates,
  toShovelParameter,
} from "./shovels/store.ts";
export { ARCHIVE_VERSION, SnapshotApi } from "./storage/snapshots.ts";
export {
  bucketFolder,
  featuresIn,
  PROFILE_FILE,
  profileInFolder,
  type StoredFeatures,
  withFeatures,
} from "./storage/stored-features.ts";
export { initialMetadata, isVhostPattern } from "./vhosts/initial-metadata.ts";

/**
 * The duration of a gateway's lease, and the times that depend on it. `test/rules/lease-times.test.ts` checks their
 * relations.
 */

/** How long a lease lasts without a renewal, and so how long after a crash other gateways may take over. */
export const LEASE_TTL_MS = 3_000;
/** The interval at which `Lease` renews, also while the lease is extended. */
export const RENEWAL_INTERVAL_MS: number = LEASE_TTL_MS / 3;
/** A lease is extended up to this while renewals are slow, or a cluster has many queues. */
export const EXTENDED_LEASE_TTL_MS: number = 5 * LEASE_TTL_MS;
/** The limit for a gateway with tens of thousands of queues. */
export const LONGEST_LEASE_TTL_MS: number = 2 * EXTENDED_LEASE_TTL_MS;
/** NATS expires a key up to this long after its time to live. */
export const EXPIRY_DELAY_MS = 1_000;

/** How long serving time runs after a renewal has confirmed it. */
export const CONFIRMED_FOR_MS: number = 2 * RENEWAL_INTERVAL_MS;
/** A gateway that answers no ping for so long, but renews its lease, is cut off from this one. */
export const SILENT_PEER_TIMEOUT_MS: number = 1.5 * RENEWAL_INTERVAL_MS;
/** The longest delay between two attempts to replace a lapsed lease. */
export const MAX_RETAKE_DELAY_MS: number = RENEWAL_INTERVAL_MS / 2;
/** How long a gateway that lost its lease together with all others may take to return. */
export const RETURN_TIMEOUT_MS: number = LEASE_TTL_MS + EXPIRY_DELAY_MS;
/** How long the claim of a name waits for a silent gateway, before it assumes that the name is free. */
export const CONTEST_TIMEOUT_MS: number = 2 * LEASE_TTL_MS;
/** How long a client that fails over waits for the lease of its former gateway to end. */
export const FAILOVER_TIMEOUT_MS: number = EXTENDED_LEASE_TTL_MS + 5 * RENEWAL_INTERVAL_MS;
/** How long a starting gateway waits for the other leases to be renewed or to expire. */
export const FIRST_START_TIMEOUT_MS: number = LONGEST_LEASE_TTL_MS + EXPIRY_DELAY_MS + 1.5 * RENEWAL_INTERVAL_MS;

/**
 * The silence after which a gateway is dead. Leaves five of the guaranteed 15 seconds for the proof, and the deletion
 * of its queues.
 */
export const DEAD_AFTER_MS = 10_000;
/**
 * A large heap extends the lease up to this. A longer lease would delay the guaranteed deletion of a dead gateway's
 * queues.
 */
export const MAX_HEAP_LEASE_TTL_MS: number = DEAD_AFTER_MS;
/** How long after a gateway's end the last deliveries to its clients are uncertain. */
export const UNCERTAIN_DELIVERIES_MS: number = LONGEST_LEASE_TTL_MS;
/** How long a gateway without a lease is remembered, and may be expected to return with its clients. */
export const DEPARTURE_RETENTION_MS: number = 2 * LONGEST_LEASE_TTL_MS;

/** A tenant's lease ends with its gateway's lease. This duration matters only if no gateway is left to expire it. */
export const TENANT_LEASE_TTL_MS: number = 10 * LONGEST_LEASE_TTL_MS;
/** How long taking a tenant's lease waits for its gateway's new lease. */
export const PARENT_TIMEOUT_MS: number = 2 * RENEWAL_INTERVAL_MS;

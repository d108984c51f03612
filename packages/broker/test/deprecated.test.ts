/** Deprecated limits and counters. e2e/operations/releases tests the deprecated calls on a running broker. */
import { expect, expectTypeOf, it } from "vitest";
import type { Limits } from "../../protocols/src/server/limits.ts";
import { DEFAULT_LIMITS, toCounters, upgradeLimits } from "../src/deprecated.ts";
import type {
  AuthenticatedUser,
  Authenticator,
  Client,
  CompleteVirtualHost,
  ListenOptions,
  Services,
  SharedProtocol,
  UserRights,
  VirtualHost,
} from "../src/index.ts";

it("applies a change to the default limits under either name", () => {
  const changed = { waitingCommands: 2048, waitingOctets: 9 };
  const limits: Limits = { ...DEFAULT_LIMITS, laneCommands: DEFAULT_LIMITS.laneCommands / 2, laneOctets: 9 };
  expect(upgradeLimits(limits)).toMatchObject(changed);
  expect(upgradeLimits({ ...DEFAULT_LIMITS, ...changed })).toMatchObject(changed);
});

it("reports counters under their former names", () => {
  const others = { sockets: 0, connections: 0, handshakes: 0, accepted: 5, opened: 3, failedLogins: 0 };
  const renamed = toCounters({ ...others, droppedHandshakes: 2, refusals: { "jetstream-silent": 3 } });
  expect(renamed).toMatchObject({ displaced: 2, refusals: { "bus-silent": 3 } });
});

it("accepts a client and rights with only the members that a release required", () => {
  expectTypeOf({ id: "", refused() {}, traffic: undefined }).toExtend<Client>();
  expectTypeOf<Omit<UserRights, "filterReadable">>().toExtend<NonNullable<VirtualHost["rights"]>>();
  expectTypeOf<Client>().toExtend<Parameters<CompleteVirtualHost["declareQueue"]>[0]>();
  expectTypeOf<CompleteVirtualHost>().toExtend<VirtualHost>();
});

it("accepts released virtual hosts and services where a program passes them on", () => {
  expectTypeOf<VirtualHost>().toExtend<AuthenticatedUser["virtualHost"] & Authenticator["serviceBusHost"]>();
  expectTypeOf<Authenticator>().toExtend<Services["authenticator"]>();
  expectTypeOf<Services>().toExtend<Parameters<SharedProtocol["accept"]>[1]>();
  expectTypeOf<SharedProtocol[]>().toExtend<ListenOptions["protocols"]>();
});

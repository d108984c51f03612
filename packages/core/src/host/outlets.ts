/**
 * Creates and deletes outlets. The definition is stored before the consumer is created, and removed after it is
 * deleted, so every gateway adds the copies for as long as the consumer exists. An interrupted change can be repeated.
 */
import { isDeepStrictEqual } from "node:util";
import type { Topology } from "@amqp/topology";
import { isRejection, type JetStream, NameClash } from "../ports/jetstream.ts";
import {
  checkOutlet,
  type Outlet,
  outletChange,
  outletConsumer,
  outletDeliverSubject,
  outletFilters,
  outletsIn,
} from "../ports/outlets.ts";
import type { SettingsChange } from "../ports/settings-change.ts";
import { type Refusal, refuse } from "../refusals.ts";

interface OutletContext {
  readonly topology: Topology;
  readonly jetstream: JetStream;
  /** Resolves when the change applies on every gateway. */
  changeSettings(change: SettingsChange): Promise<Refusal | undefined>;
}

/** Creates the outlet, or its lost consumer. The caller has checked the rights. */
export async function createOutlet(
  { topology, jetstream, changeSettings }: OutletContext,
  outlet: Outlet,
): Promise<Refusal | undefined> {
  await topology.sync();
  const { name, expires } = outlet;
  const present = outletsIn(topology.settings());
  const text = checkOutlet(outlet, present);
  if (text !== undefined) return refuse("invalid-setting", { text });
  const [consumer, filters] = [outletConsumer(name), outletFilters(outlet, topology.root)];
  const existing = await jetstream.consumerState(consumer);
  if (existing !== undefined && !isDeepStrictEqual(new Set(existing.filters), new Set(filters)))
    return refuse("invalid-setting", { text: `the consumer ${consumer} has other filters; delete the outlet first` });
  const refusal = await changeSettings(outletChange(name, outlet));
  if (refusal !== undefined || existing !== undefined) return refusal;
  const settings = { expires, deliverSubject: outletDeliverSubject(outlet, topology.root) };
  try {
    await jetstream.createConsumer({ queue: consumer, filters, revision: 0, queueId: 0, outlet: settings });
    return undefined;
  } catch (error) {
    if (!(error instanceof NameClash || isRejection(error))) throw error;
    const isNew = !present.some((each) => each.name === name);
    // A concurrent call may have created the consumer, which then needs its definition.
    if (isNew && (await jetstream.consumerState(consumer)) === undefined) await changeSettings(outletChange(name));
    const { message } = error as Error;
    // Older servers cannot parse this acknowledgement policy.
    if (outlet.forStream === true && message.includes('"flow_control"'))
      return refuse("invalid-setting", { text: "an outlet for a stream needs nats-server 2.14 or newer" });
    return refuse("invalid-setting", { text: `NATS refused the outlet's consumer: ${message}` });
  }
}

/** Deletes the outlet with its backlog. The caller has checked the rights. */
export async function deleteOutlet(
  { jetstream, changeSettings }: OutletContext,
  name: string,
): Promise<Refusal | undefined> {
  const text = checkOutlet({ name, exchange: name }, []);
  if (text !== undefined) return refuse("invalid-setting", { text });
  await jetstream.deleteConsumer(outletConsumer(name));
  return await changeSettings(outletChange(name));
}

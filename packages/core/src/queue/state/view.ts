/**
 * The state as code outside this folder sees it. Fields are read-only there, so every transition is a method in this
 * folder.
 */
import type * as entities from "./entities.ts";
import type { QueueState } from "./queue-state.ts";
import type { UnsettledMap } from "./unsettled-map.ts";

export type Level = Readonly<entities.Level>;
export type Entry = Readonly<Omit<entities.Entry, "level"> & { level: Level }>;
export type Gateway = Readonly<entities.Gateway>;
export type Consumer = Readonly<entities.Consumer>;

export interface StateView extends Readonly<Omit<QueueState, "levels" | "unsettled">> {
  readonly levels: readonly Level[];
  readonly unsettled: Readonly<Pick<UnsettledMap, "has" | "newMessages" | "dying" | "removed" | "hasEvicted">> & {
    readonly entries: ReadonlyMap<number, Entry>;
    entriesOf(level: Level): Entry[];
    sequencesOf(level: Level): number[];
  };
}

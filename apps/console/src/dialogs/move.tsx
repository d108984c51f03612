/** The actions that send messages back, move them elsewhere or delete them, with a progress bar. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import {
  type DeadLetterGroups,
  get,
  type MoveProgress as Progress,
  postWithProgress,
  type SelectionCount,
} from "../api/api.ts";
import { isPermitted, type Need, useCapabilities } from "../api/capabilities.ts";
import { count, messages } from "../words.ts";
import type { Stake } from "./at-stake.ts";
import { Confirm } from "./confirm.tsx";
import { Field, type Form, Variant } from "./fields.tsx";
import type { Running } from "./open-dialog.tsx";

/** A queue or a Service Bus entity. */
export interface Source {
  /** Its path in the API. */
  readonly path: string;
  /** Names it: `the queue orders`. */
  readonly what: string;
  /** Rejects if it was deleted and created again since the page has shown it. */
  readonly check: () => Promise<void>;
  readonly isServiceBus: boolean;
  /** Absent for Service Bus. */
  readonly vhost?: string;
  /** How many messages an unfiltered list should have now. */
  readonly listed: number | null;
  /** Says where the messages are that the list leaves out, if there are any. */
  readonly elsewhere?: string | undefined;
  /** Its messages can only be read, as in a stream queue. */
  readonly isFixed: boolean;
  /** Its messages can only be deleted: a topic has only scheduled ones. */
  readonly isTopic?: boolean;
  /** The link to a queue or entity that has dead-lettered a message. */
  readonly linkToOrigin: (origin: string) => string;
}

/** A move publishes its copies: to a queue, through the default exchange. Without an exchange, any one will do. */
export function needsToMove({ vhost }: Source, exchange?: string): readonly Need[] {
  return vhost === undefined ? [] : [[vhost, "write", exchange]];
}

/** The fields of the API's selection. */
type Selection = Readonly<Record<string, string | boolean | readonly number[]>>;

export function countSelected({ path }: Source, selection: Selection): Promise<SelectionCount> {
  return get(
    `${path}/count?${new URLSearchParams(Object.entries(selection).map(([key, value]) => [key, `${value}`]))}`,
  );
}

/** Each origin costs a search of its own when the selection has a filter. */
const MAX_COUNTED_ORIGINS = 10;

/** Counts the dead letters among the selected messages. */
async function countDead(source: Source, selection: Selection): Promise<SelectionCount> {
  const { groups, complete, scanned } = await get<DeadLetterGroups>(`${source.path}/dead-letters`);
  if (Object.keys(selection).length === 0)
    return { messages: groups.reduce((sum, each) => sum + each.count, 0), complete, scanned };
  const origins = [...new Set(groups.map(({ origin }) => origin))];
  const counts = await Promise.all(
    origins.slice(0, MAX_COUNTED_ORIGINS).map((origin) => countSelected(source, { ...selection, origin })),
  );
  const total = counts.reduce((sum, each) => sum + each.messages, 0);
  return { messages: total, complete: complete && counts.length === origins.length, scanned };
}

interface MoveProps {
  readonly source: Source;
  readonly selection: Selection;
  /** Names the selection: `the selected messages`. */
  readonly what: string;
  /** Follows the verbs on the buttons: `all`. */
  readonly suffix?: string;
  /** Where dead letters go back to; undefined for other messages. */
  readonly back: string | undefined;
  readonly mayDelete?: boolean;
}

const SERVICE_BUS_DELETION = "This includes the scheduled, deferred and locked messages that match.";
const SERVICE_BUS_MOVE = "Locked and scheduled messages stay.";

export function MoveActions(props: MoveProps): JSX.Element {
  const { source, selection, what, suffix, back, mayDelete = true } = props;
  // An open dialog keeps the functions of one rendering, and so this variable.
  let shown: SelectionCount | undefined;
  const common = (verb: string) => {
    const label = suffix === undefined ? verb : `${verb} ${suffix}`;
    const stake = async (): Promise<Stake> => {
      // A queue can hold dead letters among other messages, which have no origin to return to.
      const mayBeMixed = verb === "Send back" && !source.isServiceBus && !("origin" in selection);
      const hasStates = source.isServiceBus && !("looping" in selection);
      shown = await (mayBeMixed ? countDead : countSelected)(source, selection);
      const bound = !shown.complete ? "at least " : hasStates && verb !== "Delete" ? "up to " : "";
      return [
        `At present, this would ${verb.toLowerCase()} ${bound}${messages(shown.messages)}.`,
        mayBeMixed && "Messages that are no dead letters stay.",
        !shown.complete && `The count has stopped after ${messages(shown.scanned)}. The action applies to all.`,
        hasStates && (verb === "Delete" ? SERVICE_BUS_DELETION : SERVICE_BUS_MOVE),
      ];
    };
    const name = suffix === undefined ? `${verb} ${what}` : label;
    return { label, name, verb, what: `${what} in ${source.what}`, stake };
  };
  /** Takes no more messages than the dialog has counted, however many have arrived since. */
  const run = async (route: string, target: object, verb: string, running: Running): Promise<string> => {
    const most = shown?.complete === true && !("sequences" in selection) ? shown.messages : undefined;
    await source.check();
    if (most === 0) return `${verb} ${messages(0)}.`;
    return await transfer(`${source.path}/${route}`, { ...selection, ...target, count: most }, verb, running);
  };
  return (
    <div class="actions">
      {back !== undefined && (
        <Confirm
          {...common("Send back")}
          needs={needsToMove(source, "amq.default")}
          run={(_, running) => run("move", {}, "Moved", running)}
        >
          <p>The messages return to {back}. No other queue receives a copy.</p>
        </Confirm>
      )}
      {source.isTopic !== true && (
        <Confirm
          {...common("Move")}
          needs={needsToMove(source)}
          run={(form, running) => run("move", targetOf(form), "Moved", running)}
        >
          {source.isServiceBus ? (
            <Field name="target" label="Target" hint="A queue, a topic, or topic/Subscriptions/name." isRequired />
          ) : (
            <TargetFields source={source} />
          )}
        </Confirm>
      )}
      {mayDelete && (
        <Confirm {...common("Delete")} isDestructive run={(_, running) => run("discard", {}, "Deleted", running)}>
          <p>This cannot be undone.</p>
        </Confirm>
      )}
    </div>
  );
}

function TargetFields({ source }: { readonly source: Source }): JSX.Element {
  const capabilities = useCapabilities();
  const reachesQueues = needsToMove(source, "amq.default").every((need) => isPermitted(capabilities, need));
  const kinds = reachesQueues ? ["queue", "exchange"] : ["exchange"];
  const [kind, setKind] = useState(kinds[0]);
  return (
    <>
      <Field name="kind" label="To" options={kinds} onChoice={setKind} />
      <Field name="target" label="Target" isRequired />
      <Variant isChosen={kind === "exchange"}>
        <Field name="key" label="Routing key" hint="Leave empty to keep each message's key." />
      </Variant>
    </>
  );
}

function targetOf(form: Form): object {
  const key = form.text("key") === "" ? {} : { routing_key: form.text("key") };
  return { [form.text("kind") === "exchange" ? "to_exchange" : "to_queue"]: form.text("target"), ...key };
}

export async function transfer(path: string, body: object, verb: string, running: Running): Promise<string> {
  running.progress("Counted 0 messages");
  const result = await postWithProgress<Progress>(path, body, running.signal, (step) => {
    const others = step.passed === undefined ? "" : `, skipped ${count(step.passed)} others`;
    const fraction = step.moved / Math.max(1, step.total);
    if (step.phase === "counting") running.progress(`Counted ${messages(step.total)}${others}`);
    else running.progress(`${verb} ${count(step.moved)} of ${messages(step.total)}${others}`, fraction || undefined);
  });
  const { moved, skipped, missing = [] } = result;
  const total = result.total + missing.length;
  const named = `${missing.length === 1 ? "message" : "messages"} ${missing.join(", ")}`;
  const report = [
    moved === total ? `${verb} ${messages(moved)}.` : `${verb} ${count(moved)} of ${messages(total)}.`,
    ...skipped.map(({ cause, count: left }) => `${messages(left)} remained: ${cause}.`),
    ...(missing.length === 0 ? [] : [`Not found, perhaps because of a consumer: ${named}.`]),
  ].join(" ");
  // The dialog stays open with its entries, which may be the cause.
  if (moved === 0 && skipped.length > 0) throw new Error(report);
  return report;
}

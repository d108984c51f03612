/** The actions that send messages back, move them elsewhere or delete them, with a progress bar. */
import type { JSX } from "preact";
import { type MoveProgress as Progress, postWithProgress } from "../api/api.ts";
import type { Need } from "../api/capabilities.ts";
import { count, messages } from "../words.ts";
import { Action, type Running } from "./action.tsx";
import { Field, type Form } from "./fields.tsx";

/** A queue or a Service Bus entity. */
export interface Source {
  /** Its path in the API. */
  readonly path: string;
  readonly isServiceBus: boolean;
  /** Absent for Service Bus. */
  readonly vhost?: string;
  /** How many messages an unfiltered list should have now. */
  readonly listed: number | null;
  /** Says where the messages are that the list leaves out, if there are any. */
  readonly elsewhere?: string | undefined;
  /** Its messages can only be read: a stream queue, or a topic. */
  readonly isFixed: boolean;
  /** The link to a queue or entity that has dead-lettered a message. */
  readonly linkToOrigin: (origin: string) => string;
}

/** A move publishes its copies. */
export const needToMove = ({ vhost }: Source): Need | undefined => (vhost === undefined ? undefined : [vhost, "write"]);

interface MoveProps {
  readonly source: Source;
  /** The fields of the API's selection. */
  readonly selection: object;
  /** Names the selection: `the selected messages`. */
  readonly what: string;
  /** Follows the verbs on the buttons: `all`. */
  readonly suffix?: string;
  /** Where dead letters go back to; undefined for other messages. */
  readonly back: string | undefined;
  readonly mayDelete?: boolean;
}

export function MoveActions(props: MoveProps): JSX.Element {
  const { source, selection, what, suffix, back, mayDelete = true } = props;
  const common = (verb: string): { label: string; name: string; verb: string; title: string } => {
    const label = suffix === undefined ? verb : `${verb} ${suffix}`;
    return { label, name: suffix === undefined ? `${verb} ${what}` : label, verb, title: `${verb} ${what}?` };
  };
  const move = (target: object, running: Running): Promise<string> =>
    transfer(`${source.path}/move`, { ...selection, ...target }, "Moved", running);
  return (
    <div class="actions">
      {back !== undefined && (
        <Action {...common("Send back")} needs={needToMove(source)} run={(_, running) => move({}, running)}>
          <p>The messages return to {back}. No other queue receives a copy.</p>
        </Action>
      )}
      <Action {...common("Move")} needs={needToMove(source)} run={(form, running) => move(targetOf(form), running)}>
        {source.isServiceBus ? (
          <Field name="target" label="Target" hint="A queue, a topic, or topic/Subscriptions/name." isRequired />
        ) : (
          <>
            <Field name="kind" label="To" options={["queue", "exchange"]} />
            <Field name="target" label="Target" isRequired />
            <Field
              name="key"
              label="Routing key"
              hint="Applies only to an exchange. Leave empty to keep each message's key."
            />
          </>
        )}
      </Action>
      {mayDelete && (
        <Action
          {...common("Delete")}
          isDestructive
          run={(_, running) => transfer(`${source.path}/discard`, selection, "Deleted", running)}
        >
          <p>This cannot be undone.</p>
        </Action>
      )}
    </div>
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
  return [
    moved === total ? `${verb} ${messages(moved)}.` : `${verb} ${count(moved)} of ${messages(total)}.`,
    ...skipped.map(({ cause, count: left }) => `${messages(left)} remained: ${cause}.`),
    ...(missing.length === 0 ? [] : [`Not found, perhaps because of a consumer: ${named}.`]),
  ].join(" ");
}

/** Pausing and resuming a queue's deliveries, and a shovel. */
import type { JSX } from "preact";
import { pathOf, type Queue, send } from "../api/api.ts";
import { Action, type ActionProps } from "./action.tsx";

const EFFECTS = {
  queue: {
    Pause:
      "Its consumers will stay connected, and receive nothing until you resume it. Times to live and length limits will still remove messages.",
    Resume: "Its consumers will receive the waiting messages.",
  },
  shovel: {
    Pause: "Messages will collect in its source until you resume it, within the source's limits.",
    Resume: "It will forward the messages that wait in its source.",
  },
} as const;

interface Pausable {
  readonly vhost: string;
  readonly name: string;
  readonly isPaused: boolean;
  /** Rejects if another object has taken the name of the one that the page has shown. */
  readonly check: () => Promise<void>;
}

interface PauseProps extends Pausable {
  readonly kind: keyof typeof EFFECTS;
  readonly button: (verb: string) => Pick<ActionProps, "label" | "name" | "isPrimary" | "tag" | "needs">;
}

function Pause({ kind, vhost, name, isPaused, check, button }: PauseProps): JSX.Element {
  const verb = isPaused ? "Resume" : "Pause";
  return (
    <Action
      {...button(verb)}
      title={`${verb} the ${kind} ${name}?`}
      verb={verb}
      run={async () => {
        await check();
        await send("PUT", pathOf(`${kind}s`, vhost, name, verb.toLowerCase()));
        return `${verb}d the ${kind} ${name}.`;
      }}
    >
      <p>{EFFECTS[kind][verb]}</p>
    </Action>
  );
}

export function isPaused(queue: Queue & { readonly state?: string }): boolean {
  return queue.state === "paused";
}

/** Absent for the queues that cannot be paused. */
export function PauseQueue({ queue, check }: { readonly queue: Queue } & Pick<Pausable, "check">): JSX.Element | null {
  const { vhost, name, type, exclusive, auto_delete: autoDelete } = queue;
  if (type === "stream" || exclusive || autoDelete) return null;
  const resumes = isPaused(queue);
  const label = resumes ? "Resume paused queue" : "Pause";
  const button: PauseProps["button"] = () => ({ label, isPrimary: resumes, needs: [[vhost, "configure", name]] });
  return <Pause kind="queue" vhost={vhost} name={name} isPaused={resumes} check={check} button={button} />;
}

export function PauseShovel(shovel: Pausable): JSX.Element {
  const button = (verb: string) => ({ label: verb, name: `${verb} the shovel ${shovel.name}`, tag: "policymaker" });
  return <Pause kind="shovel" {...shovel} button={button} />;
}

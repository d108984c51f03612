/** Pausing and resuming a queue's deliveries, and a shovel. */
import type { JSX } from "preact";
import { pathOf, type Queue, send } from "../api/api.ts";
import { Action } from "./action.tsx";

export function isPaused(queue: Queue & { readonly state?: string }): boolean {
  return queue.state === "paused";
}

/** Absent for the queues that cannot be paused. */
export function PauseQueue({ queue }: { readonly queue: Queue }): JSX.Element | null {
  const { vhost, name, type, exclusive, auto_delete: autoDelete } = queue;
  if (type === "stream" || exclusive || autoDelete) return null;
  const resumes = isPaused(queue);
  const verb = resumes ? "Resume" : "Pause";
  return (
    <Action
      label={resumes ? "Resume paused queue" : "Pause"}
      title={`${verb} the queue ${name}?`}
      verb={verb}
      isPrimary={resumes}
      needs={[[vhost, "configure", name]]}
      run={async () => {
        await send("PUT", pathOf("queues", vhost, name, verb.toLowerCase()));
        return `${verb}d the queue ${name}.`;
      }}
    >
      <p>
        {resumes
          ? "Its consumers will receive the waiting messages."
          : "Its consumers will stay connected, and receive nothing until you resume it. Times to live and length limits will still remove messages."}
      </p>
    </Action>
  );
}

interface ShovelProps {
  readonly vhost: string;
  readonly name: string;
  readonly isPaused: boolean;
}

export function PauseShovel({ vhost, name, isPaused: resumes }: ShovelProps): JSX.Element {
  const verb = resumes ? "Resume" : "Pause";
  return (
    <Action
      label={verb}
      name={`${verb} the shovel ${name}`}
      title={`${verb} the shovel ${name}?`}
      verb={verb}
      tag="policymaker"
      run={async () => {
        await send("PUT", pathOf("shovels", vhost, name, verb.toLowerCase()));
        return `${verb}d the shovel ${name}.`;
      }}
    >
      <p>
        {resumes
          ? "It will forward the messages that wait in its source."
          : "Messages will collect in its source until you resume it, within the source's limits."}
      </p>
    </Action>
  );
}

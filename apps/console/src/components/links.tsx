/** Links to connections and exchanges, which several views show. */
import type { JSX } from "preact";
import { pathOf } from "../api/api.ts";
import { useLive } from "../api/live.ts";
import { linkTo } from "../route.ts";

interface ConnectionLinkProps {
  readonly vhost: string;
  readonly name: string;
  /** The name, if absent. */
  readonly text?: string;
}

export function ConnectionLink({ vhost, name, text = name }: ConnectionLinkProps): JSX.Element {
  return (
    <a class="words" href={linkTo("connections", vhost, name)}>
      {text}
    </a>
  );
}

export function ExchangeLink({ vhost, name }: { readonly vhost: string; readonly name: string }): JSX.Element {
  return <a href={linkTo("exchanges", vhost, name || "amq.default")}>{name || "(default)"}</a>;
}

/** An exchange that an argument names. Nothing checks that name when the argument is declared. */
export function TargetExchange({ vhost, name }: { readonly vhost: string; readonly name: string }): JSX.Element {
  const path = `${pathOf("exchanges", vhost)}?${new URLSearchParams({ name, columns: "name" })}`;
  const { data, isCurrent } = useLive<readonly { readonly name: string }[]>(name === "" ? undefined : path, 10_000);
  const isMissing = isCurrent && data?.every((each) => each.name !== name);
  return isMissing ? (
    <>
      {name} <span class="badge bad">does not exist</span>
    </>
  ) : (
    <ExchangeLink vhost={vhost} name={name} />
  );
}
